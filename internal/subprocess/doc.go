// Package subprocess starts children that end with this process, and signals them together with their descendants.
package subprocess
