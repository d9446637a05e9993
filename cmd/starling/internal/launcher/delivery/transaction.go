// Package delivery writes the results of a script into the user's project, as one transaction. It trusts no path that a
// host names.
//
// A Transaction downloads all files into the launcher's folder, and changes nothing else. Commit then stores a Journal
// of the changes to the project, and Journal.Apply makes them. Each of the three can be interrupted at any point and
// repeated. No step deletes or overwrites a file: what is in the way moves to a folder of backups.
package delivery

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/node/checkpoint"
)

// The launcher's folders, relative to the project.
const (
	// IncomingDir holds the downloads and the journal until the transaction is closed.
	IncomingDir = project.StateDir + "/incoming"
	// AsideDir holds the files of each peer that cannot take their own paths.
	AsideDir = project.StateDir + "/files"
	// BackupDir holds what each run has replaced or deleted.
	BackupDir = project.StateDir + "/replaced"
)

// A Folder is the project to which a run delivers.
type Folder struct {
	Root string `json:"-"`
	Run  string `json:"run"`
	// Links lists the user's links to folders, in whose place the script had a folder. No other link is followed.
	Links []string `json:"links,omitempty"`

	fault func() error // tests interrupt each change here
}

// Rules decide which results take their own paths.
type Rules struct {
	Began         time.Time         // of the run; a later file is the user's work
	Produced      map[string]string // the stamps of the files that runs have delivered
	Exported      map[string]string // those of the models that this run has exported
	KeepsExported bool              // no result may replace those
	Unseen        []string          // the local files and folders whose content the script's copy lacked
	MaxFile       int64             // a larger file stays on its host
	AddsOnly      bool              // the script has not trained since its last delivery

	Interim   map[string]string // the InterimStamp of each path that has come back before the run's end
	IsInterim bool              // so do these results
	Continues bool              // the script continues from these results, so they replace the unseen files
}

// An Item is a result on one peer.
type Item struct {
	host.Result
	Peer string `json:"peer"`
	// Retired says that the peer has left the run before its end.
	Retired bool `json:"retired,omitempty"`
	// Doubtful says that the peer's disk was full, so the file may be incomplete.
	Doubtful bool `json:"doubtful,omitempty"`

	isHere bool // this version of the file has come back as an interim one, and is unchanged
}

// isEarlier reports whether the item is from before a restart, or from a peer whose files go aside.
func (i Item) isEarlier() bool { return i.Before != "" || i.Retired || i.Doubtful }

// staged returns the path of the item's download. It differs for each version of a file.
func (i Item) staged() string {
	return fmt.Sprintf("%s/%.16x", IncomingDir, sha256.Sum256(fmt.Appendf(nil, "%q %q %v", i.Peer, i.Before, i.File)))
}

func (i Item) isFile() bool { return i.Kind == host.Written && i.Mode.IsRegular() }

// A Transaction is a delivery that has not changed the project yet.
type Transaction struct {
	Folder
	Rules
	items  []Item // valid, and sorted by path
	report Report
}

// Begin begins a transaction. It keeps the downloads of an interrupted one. No journal may be pending.
func Begin(folder Folder, rules Rules, items []Item) (*Transaction, error) {
	t := &Transaction{Folder: folder, Rules: rules, report: Report{Paths: map[Fate][]string{}}}
	leaves := map[string]bool{} // no path may lead through these
	outdated := map[string]bool{}
	for _, i := range items {
		outdated[i.Path] = outdated[i.Path] || i.Prevails
		leaves[i.Path] = leaves[i.Path] || i.Kind == host.Written && !i.isEarlier() && !i.Mode.IsDir()
	}
	for _, i := range items {
		switch {
		case i.Kind == host.Outside || i.Kind == host.Crowded:
			t.report.Left = append(t.report.Left, i)
		case i.Link != "" && path.Base(i.Path) == "debug-core.log": // wandb links each run to a log in the host's cache
		case !isValid(i) || !i.isEarlier() && isBelow(i.Path, leaves):
			if i.Kind == host.Written {
				t.report.add(Refused, i.Path)
			}
		case t.AddsOnly && t.hasDelivered(i):
		case t.IsInterim && i.Before != "" && !i.Prevails: // it comes back at the end
		default:
			takesItsPath := i.Prevails || !i.isEarlier() && !outdated[i.Path]
			i.isHere = i.isFile() && takesItsPath && t.Interim[i.Path] == stampOf(i.File) && t.isInterim(i.Path)
			t.items = append(t.items, i)
		}
	}
	slices.SortStableFunc(t.items, func(a, b Item) int { return cmp.Compare(a.Path, b.Path) })
	return t, os.MkdirAll(t.path(IncomingDir), 0o700)
}

func isValid(i Item) bool {
	switch {
	case !isReturnable(i.Path):
		return false
	case i.Before != "":
		return i.isFile() && isReturnable(i.Before)
	case i.Kind == host.Written && i.Mode.Type() == fs.ModeSymlink:
		return !path.IsAbs(i.Link) && isReturnable(path.Join(path.Dir(i.Path), i.Link))
	}
	return i.Kind != host.Written || i.Mode.IsDir() || i.Mode.IsRegular()
}

// isReturnable also refuses a name that was not UTF-8 on the host, which has lost its bytes in JSON.
func isReturnable(name string) bool {
	const longest = 255 // bytes in a file's name
	tooLong := slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return len(part) > longest })
	isPath := fs.ValidPath(name) && name != "." && !strings.ContainsAny(name, "\x00\ufffd") && !tooLong
	return isPath && filepath.IsLocal(name) && !project.IsReserved(name)
}

// hasDelivered reports whether this version of a file has arrived before. The user may have edited it since.
func (t *Transaction) hasDelivered(i Item) bool {
	return disk.Exists(t.path(i.Path)) && (!i.isFile() || !i.Prevails && t.Produced[i.Path] == stampOf(i.File))
}

// isInterim reports whether a path has an interim file or folder that nobody has changed.
func (t *Transaction) isInterim(name string) bool {
	return t.Interim[name] != "" && t.Interim[name] == InterimStamp(t.path(name)) && !t.isBlocked(name)
}

// Bytes returns the size of the files that the transaction downloads.
func (t *Transaction) Bytes() (size int64) {
	for _, i := range t.items {
		if t.lacks(i) {
			size += i.Size
		}
	}
	return size
}

func (t *Transaction) lacks(i Item) bool {
	return i.isFile() && !i.isHere && i.Size <= t.MaxFile && !disk.Exists(t.path(i.staged()))
}

// Download fetches the files of a peer that have not arrived yet.
func (t *Transaction) Download(peer string, from *host.Client) error {
	var missing []host.Result
	var size int64
	for _, i := range t.items {
		if i.Peer == peer && t.lacks(i) {
			missing = append(missing, i.Result)
			size += i.Size
		}
	}
	if free, known := disk.Free(t.path(IncomingDir)); known && free < size {
		return fmt.Errorf("the disk of %s is full: it has %s free, and the script's files need %s: free some space",
			t.Root, checkpoint.Size(free), checkpoint.Size(size))
	}
	return from.Send(missing, func(d host.Delivery, content io.Reader) error {
		if len(d.Files) != len(missing) {
			return fmt.Errorf("the host sends %d files in place of %d", len(d.Files), len(missing))
		}
		for n, f := range missing {
			staged := Item{Result: f, Peer: peer}.staged()
			f.Size = d.Files[n].Size // a logger may have outlived the script
			if err := t.store(staged, f.File, content); err != nil {
				return fmt.Errorf("download %s: %w", f.Path, err)
			}
		}
		return nil
	})
}
