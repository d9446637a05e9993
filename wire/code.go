package wire

// Code is the reason for refusing a hello. The set is closed.
type Code uint8

// Codes. CodeNotNeighbour and CodeLeaving are temporary, because member lists converge and a restarted peer returns.
// All others require a change by the user.
const (
	CodeProtocol     Code = 1 + iota // another version of the protocol
	CodeRun                          // another run
	CodeModel                        // another model signature
	CodeInitial                      // other initial parameters
	CodeRecipe                       // another recipe
	CodeNotNeighbour                 // not a neighbour in the refusing peer's member list
	CodeLeaving                      // the refusing peer is shutting down
	CodeKey                          // the run keys differ, or only one side has one
	CodeAllow                        // not in the refusing peer's allow list
	CodeSameKey                      // another agent uses the same identity; the text gives its name and address
	CodeBanned                       // sent too many bad packets
)

// String returns the word used in logs.
func (c Code) String() string {
	if c >= 1 && int(c) <= len(codeNames) {
		return codeNames[c-1]
	}
	return "unknown"
}

var codeNames = [...]string{
	"protocol", "run", "model", "initial", "recipe", "stranger", "leaving", "key", "allow", "same key", "banned",
}

// Temporary reports whether a retry can succeed without a change of configuration.
func (c Code) Temporary() bool {
	return c == CodeNotNeighbour || c == CodeLeaving
}

// Reason returns the metric label under which a refusal with this code is counted.
func (c Code) Reason() Reason {
	switch c {
	case CodeProtocol, CodeModel, CodeInitial, CodeRecipe:
		return Schema
	}
	return Token
}
