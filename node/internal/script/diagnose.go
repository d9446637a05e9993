package script

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// permanentError is a failure to start a command that a retry cannot fix.
type permanentError struct{ error }

func (u permanentError) Unwrap() error { return u.error }

// diagnoseStart turns an error that the user must fix into a permanentError with a hint.
func diagnoseStart(program string, err error) error {
	const named = "name the program that runs it, as in python3 "
	info, missing := os.Stat(program)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return permanentError{fmt.Errorf("%w: install it, or give its path", err)}
	case errors.Is(err, fs.ErrNotExist) && missing != nil:
		return permanentError{fmt.Errorf("%w: paths are relative to the working directory", err)}
	case errors.Is(err, fs.ErrNotExist):
		return permanentError{fmt.Errorf("it needs %s, which does not exist: correct that, or %s%s",
			interpreter(program), named, program)}
	case missing == nil && info.IsDir():
		return permanentError{errors.New("it is a folder: name a program")}
	case errors.Is(err, fs.ErrPermission):
		return permanentError{fmt.Errorf("%w: chmod +x %s, or %s%s", err, program, named, program)}
	case errors.Is(err, syscall.ENOEXEC):
		return permanentError{fmt.Errorf("%w: %s%s", err, named, program)}
	}
	return err
}

// interpreter returns the interpreter in the #! line of a file, for an error message.
func interpreter(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return "an interpreter"
	}
	defer file.Close()
	line, _ := bufio.NewReaderSize(file, 128).ReadSlice('\n')
	name, script := strings.CutPrefix(string(line), "#!")
	if !script {
		return "the loader of another system"
	}
	return fmt.Sprintf("%q", strings.TrimSuffix(name, "\n")) // quoted to reveal a trailing \r
}
