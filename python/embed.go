// Package python holds the source of the Python package, which starling run gives to every host.
package python

import "embed"

// Source holds the folder starling. A pattern for the whole folder would also match cached bytecode.
//
//go:embed starling/*.py starling/*/*.py starling/*/*/*.py starling/py.typed
var Source embed.FS
