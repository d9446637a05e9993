package rundir

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet/manifest"
)

// commandFile holds a command. A killed job cannot print the command that resumes it, so a report does.
const commandFile = "command.json"

// command is how a job was last started.
type command struct {
	Dir  string   `json:"dir"`  // the working directory
	Args []string `json:"args"` // without the program and --resume
}

func (d *Writer) writeCommand(l *manifest.Loaded) error {
	dir, _ := os.Getwd() // without it, ResumeCommand returns ""
	return d.write(commandFile, func(w io.Writer) error {
		return json.NewEncoder(w).Encode(command{Dir: dir, Args: manifest.Arguments(l)})
	})
}

// ResumeCommand returns the shell command that continues the job. It returns "" if the job is complete, read its
// manifest from standard input, or was started in a directory that does not exist here.
func (f *Folder) ResumeCommand() string {
	var c command
	text, err := os.ReadFile(filepath.Join(f.Path, commandFile))
	if err != nil || json.Unmarshal(text, &c) != nil || slices.Contains(c.Args, "-") {
		return ""
	}
	started, err := os.Stat(c.Dir)
	if err != nil {
		return ""
	}
	args := slices.Concat([]string{"testnet", "run"}, c.Args, []string{"--resume"})
	if here, err := os.Stat("."); err == nil && os.SameFile(here, started) {
		return hint.Command(append(args, f.Path)...)
	}
	path, err := filepath.Abs(f.Path)
	if err != nil {
		return ""
	}
	return hint.CommandIn(c.Dir, append(args, path)...)
}
