//go:build !linux

package remote

func populate([]byte) {}
