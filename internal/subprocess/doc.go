// Package subprocess starts children that end with this process, awaits them, and keeps the end of their output. It
// signals them together with their descendants, and shares the terminal with them. See [Child].
package subprocess
