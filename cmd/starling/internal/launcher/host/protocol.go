// Package host is the part of starling run that works on a host. The launcher starts Serve there, over ssh or
// directly, and calls it through a Client. Serve ends with the connection. The peer that it starts belongs to a
// detached keeper process, and everything that the two share is in the peer's folder:
//
//	project/, project.json   the copy of the project, and the list of the copied files
//	earlier/TIME/            what the script had written to the copy when a new run began
//	python/starling/         the Python package of this program's version
//	RUN/                     for each run: configuration, keys, checkpoints, output and the keeper's record
//
// A request and a reply are one line of JSON each. The content of files follows such a line without framing.
package host

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
)

// Greeting is the first line that Serve writes. A shell's start-up files may print other lines before it. The number
// changes when an operation changes its meaning.
const Greeting = "starling host 1"

// maxLine bounds a request or a reply, which may list project.MaxFiles files.
const maxLine = 64 << 20

// Operations.
const (
	opOpen     = "open"
	opPlan     = "plan"
	opPut      = "put"
	opCheck    = "check"
	opListen   = "listen"
	opDial     = "dial"
	opStart    = "start"
	opRejoin   = "rejoin"
	opMinPeers = "min_peers"
	opStop     = "stop"
	opStatus   = "status"
	opExport   = "export"
	opCollect  = "collect"
	opWritten  = "written"
	opSend     = "send"
	opTunnel   = "tunnel"

	opMultiplex  = "multiplex"
	opInstall    = "install"
	opGPUs       = "gpus"
	opMeasure    = "measure"
	opReserve    = "reserve"
	opAccept     = "accept"
	opConnect    = "connect"
	opCheckpoint = "checkpoint"
	opRestore    = "restore"
	opAdopt      = "adopt"
	opFree       = "free"
	opDelete     = "delete"
)

type message struct {
	Op       string          `json:"op,omitempty"`
	Error    string          `json:"error,omitempty"`
	Progress string          `json:"progress,omitempty"` // a line that precedes the reply
	Body     json.RawMessage `json:"body,omitempty"`
}

func send(w io.Writer, m message, body any) (err error) {
	if m.Body, err = json.Marshal(body); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(m)
}

func receive(r *bufio.Reader) (m message, err error) {
	var line []byte
	for err = bufio.ErrBufferFull; errors.Is(err, bufio.ErrBufferFull); {
		var part []byte
		if part, err = r.ReadSlice('\n'); len(line)+len(part) > maxLine {
			return m, fmt.Errorf("a message has more than %d bytes", maxLine)
		}
		line = append(line, part...)
	}
	if err != nil {
		return m, err
	}
	return m, json.Unmarshal(line, &m)
}

// A Place says where a peer lives on its host. Relative paths begin at the working directory of Serve, which is the
// home directory on a host that ssh has reached.
type Place struct {
	Dir     string `json:"dir"`               // the peer's folder
	Run     string `json:"run"`               // the run's name
	Folder  string `json:"folder,omitempty"`  // where the script runs; by default in the copy of the project
	Venv    string `json:"venv,omitempty"`    // a Python environment, whose programs come first on the PATH
	Sibling string `json:"sibling,omitempty"` // the folder of a peer on this host that gets the project first
	Login   bool   `json:"login,omitempty"`   // ssh has reached the host, so scripts need the variables of a login
}

// runDir is the folder of a peer's files for one run.
type runDir string

func (p Place) runDir() runDir { return runDir(filepath.Join(p.Dir, p.Run)) }

func (d runDir) path(name string) string { return filepath.Join(string(d), name) }

// Files in a runDir. The launcher writes the first four names into the agent's configuration.
const (
	IdentityFile   = "agent.key"
	RunKeyFile     = "run.key"
	CheckpointsDir = "checkpoints"
	ConfigFile     = "agent.yaml"

	commandFile    = "command.json" // how the keeper starts the agent
	recordFile     = "keeper.json"
	lockFile       = "keeper.lock"    // locked while the keeper runs
	stopFile       = "stop"           // exists if the user has stopped the peer
	minPeersFile   = "min_peers.json" // overrides train.min_peers until the next start
	resultFile     = "result.json"    // what the agent prints for --json
	outputFile     = "output.log"     // all output of the agent and the script
	printedFile    = "script.log"     // the script's output alone
	noticesFile    = "notices.jsonl"  // of the agent and the keeper, since the last start
	heldFile       = "held"           // exists while a checkpoint is in memory
	startedFile    = "started"        // has the time of the run's first start
	writesFile     = "writes"         // an action, a space, a path and a NUL for each of the script's writes
	foldersFile    = "folders"        // Job.Folders, separated by NUL
	attendanceFile = "attendance.json"
	processesFile  = "processes.json" // sequence.Config.Known
)
