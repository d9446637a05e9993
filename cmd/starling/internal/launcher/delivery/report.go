package delivery

// A Fate says what a delivery has done with a path.
type Fate string

// The fates with which the project is as the script would have left it here.
const (
	Stored   Fate = "stored"   // the result has its own path
	Replaced Fate = "replaced" // the local file has moved to the backups
	Deleted  Fate = "deleted"  // likewise, because the script has deleted it
	// Superseded is Replaced or Deleted for an interim file.
	Superseded Fate = "superseded"
)

// The fates with which it may differ.
const (
	ReplacedUnseen Fate = "replaced unseen" // as Replaced, but the script's copy lacked the local file
	Undeleted      Fate = "undeleted"       // the script has deleted a file that the user has changed
	Stale          Fate = "stale"           // an old file that the copy lacked stays among the results
	Refused        Fate = "refused"         // the path or link is not acceptable
)

// The fates of the results that go below AsideDir. A Report has their paths there.
const (
	Edited    Fate = "edited"    // the user has changed the local file during the run
	Unseen    Fate = "unseen"    // the script's copy lacked the local file
	Blocked   Fate = "blocked"   // a link, or a file of another kind, is in the way
	Untrained Fate = "untrained" // it is from a start that has trained nothing
	Earlier   Fate = "earlier"   // the script has replaced it after a restart
	Doubtful  Fate = "doubtful"  // its peer's disk was full
)

func (f Fate) replaces() bool { return f == Replaced || f == Superseded || f == ReplacedUnseen }

// A Report says what a delivery has done.
type Report struct {
	Paths map[Fate][]string `json:"paths"`
	Bytes int64             `json:"bytes"` // of the stored results
	Peers []string          `json:"peers"` // from which those come
	Left  []Item            `json:"left"`  // what stays on the hosts
}

func (r *Report) add(fate Fate, name string) { r.Paths[fate] = append(r.Paths[fate], name) }
