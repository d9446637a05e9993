// Package networks embeds the manifests that ship with the program. They refer to no other file, so they run in any
// folder.
package networks

import (
	"embed"
	"io/fs"
	"slices"
	"strings"
)

//go:embed *.yaml
var manifests embed.FS

const extension = ".yaml"

// Names returns the sorted names of the networks.
func Names() []string {
	names, _ := fs.Glob(manifests, "*"+extension) // the pattern is valid
	for i, file := range names {
		names[i] = strings.TrimSuffix(file, extension)
	}
	slices.Sort(names)
	return names
}

// Manifest returns the manifest of a network, and whether there is one of that name.
func Manifest(name string) ([]byte, bool) {
	text, err := manifests.ReadFile(name + extension)
	return text, err == nil
}
