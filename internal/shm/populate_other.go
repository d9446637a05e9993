//go:build !linux

package shm

func populate([]byte) {}
