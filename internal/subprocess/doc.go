// Package subprocess starts children that end with this process, signals them together with their descendants, and
// shares the terminal with them.
package subprocess
