package main

import (
	"strings"
	"testing"
)

func TestTrainingCommandsExist(t *testing.T) {
	t.Parallel()
	for _, path := range trainingCommands {
		if cmd, _, err := newRoot().Find(strings.Fields(path)[1:]); err != nil || cmd.CommandPath() != path {
			t.Errorf("%s is not a command: %v", path, err)
		}
	}
}
