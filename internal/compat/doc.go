// Package compat tests that the data and the public interfaces of the released version, commit cc5144126e91,
// still work.
//
// The fixtures in testdata record that version. Do not regenerate them to make a test pass.
//
//	stored/      configurations, keys, checkpoints, event logs and a run folder
//	report.csv   the report of that run folder
//	surface.txt  commands, flags, configuration keys, recipes, metrics, routes and Python names
//	api.txt      the Go API, one declaration, field or method per line
//	wire/        one packet of each kind in wire version 3
package compat
