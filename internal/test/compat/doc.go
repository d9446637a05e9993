// Package compat tests that the data and the public interfaces of the released versions still work.
//
// testdata has a folder for each release, named by its commit. Do not regenerate a fixture to make a test pass. The
// lists and packets of a release are only those that it added.
//
//	stored/             configurations, keys, checkpoints, address books, event logs, predictions, run folders, splits
//	report.csv          the report of the testnet's run folder
//	surface.txt         commands, flags, configuration keys, recipes, metrics, routes and Python names
//	api.txt             the Go API, one declaration, field or method per line
//	wire/               one packet of each kind in wire versions 3 and 4
//	sums/               one message of each kind about sums, and conversations of peers and of a script
//	python-modules.txt  the paths of Python modules
//	invitation.txt      an invitation
//
// testdata/unreleased.txt lists the exported Go names that the next release will add.
//
// The tests that need Python run with TEST_TIER=process.
package compat
