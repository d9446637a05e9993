// Package examples holds programs that use Starling as a library. See docs/LIBRARY.md.
package examples
