// Package hint formats the commands that messages suggest, so that a user can paste them into the same shell.
package hint

import (
	"runtime"
	"strings"
	"unicode"
)

// Name is the name of the installed program. Commands for another machine, and comments in files, use it unchanged.
const Name = "starling"

// program starts this program in the user's shell, and elsewhere does so in another directory. Only Detect writes them.
var program, elsewhere = Name, Name

// Program returns the quoted words that start this program. It returns Name unless Detect has found others.
func Program() string { return program }

// Command returns the command line that runs this program with some arguments.
func Command(args ...string) string { return join(program, args) }

// CommandIn is like Command, but the line first changes the working directory.
func CommandIn(dir string, args ...string) string {
	return "cd " + Quote(dir) + " && " + join(elsewhere, args)
}

// WithScript appends the command of a training script to a command line.
func WithScript(line string, script []string) string { return join(line+" --", script) }

func join(line string, args []string) string {
	for _, arg := range args {
		line += " " + Quote(arg)
	}
	return line
}

// Quote returns word in the form that a shell reads as one argument.
func Quote(word string) string { return quote(word, runtime.GOOS) }

func quote(word, goos string) string {
	plain := "-_./:=@+,%"
	if goos == "windows" {
		plain = `-_./:=+\~`
	}
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(plain, r)
	}
	switch {
	case word != "" && word[0] != '=' && !strings.ContainsFunc(word, special): // zsh expands a leading =
		return word
	case goos == "windows": // cmd.exe has no single quotes
		return `"` + strings.ReplaceAll(word, `"`, `""`) + `"`
	default:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
}
