package main

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/data"
)

// exit is an error with an exit code.
type exit struct {
	code int
	err  error
}

// Error implements error. The message is empty if the command has already reported the failure.
func (e exit) Error() string {
	if e.err == nil {
		return ""
	}
	return e.err.Error()
}

// Unwrap implements errors.Unwrap.
func (e exit) Unwrap() error { return e.err }

// usage returns a command-line usage error.
func usage(format string, args ...any) error {
	return exit{code: exitcode.Usage, err: fmt.Errorf(format, args...)}
}

// notOneOf returns a usage error for a value that is not among the choices.
func notOneOf(word string, choices []string) error {
	message := fmt.Sprintf("%q is not one of %s", word, strings.Join(choices, ", "))
	if hint := settings.Suggest(word, choices); hint != "" {
		message += "; " + hint
	}
	return usage("%s", message)
}

// exitCode returns the exit code for an error.
func exitCode(err error) int {
	var own exit
	var problems settings.Problems
	var file *fs.PathError
	switch {
	case err == nil:
		return exitcode.OK
	case errors.As(err, &own):
		return own.code
	case errors.As(err, &problems), errors.Is(err, data.ErrUnusable):
		return exitcode.Usage
	case errors.As(err, &file):
		return exitcode.Storage
	default:
		return exitcode.Failed
	}
}
