package report

import (
	"cmp"
	"fmt"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/notice"
)

// connectivity records what has been reported about other peers.
type connectivity struct {
	isolatedSince   time.Time // zero while there is a link
	isolationWarned bool
	contactsSettled bool   // a peer has answered, or the lack of answers was reported
	duplicate       string // the last agent reported to use this identity
	unreachable     debouncer
	unlinked        map[consensus.Peer]bool // members reported as impossible to link to

	differences map[consensus.Peer]string // the differing settings of every peer that was ever linked
	relayed     map[consensus.Peer]bool   // neighbours whose link was last reported as relayed
	sharers     map[consensus.Peer]bool   // past and present neighbours that have shared the model that this peer holds
	departed    map[consensus.Peer]bool   // neighbours whose link has at some time closed before they had finished
	rejections  map[string]time.Time      // when each message was printed; zero if it is queued
}

// LinkUp reports a new link. Differing settings may be intended, so each difference is reported once.
func (r *Reporter) LinkUp(e gossip.Up) {
	name, again := r.Members.Name(e.Peer), ""
	before, known := r.differences[e.Peer]
	if known {
		again = " again"
	}
	r.differences[e.Peer], r.sharers[e.Peer], r.contactsSettled = e.Differs, true, true
	r.Say("joined     %s%s (%s)", name, again, e.Path)
	if delete(r.relayed, e.Peer); e.Path == gossip.Relayed {
		r.relayed[e.Peer] = true
	}
	if e.Differs == "" || e.Differs == before {
		return
	}
	r.warn("W105", "differs", fmt.Sprintf("%s has %s", name, e.Differs))
}

// departures has the words for the reasons why a link has closed.
var departures = map[gossip.DownReason]string{
	gossip.DownLeft:   "has stopped",
	gossip.DownSilent: "does not answer any more",
	gossip.DownLost:   "has lost its connection to this peer",
	gossip.DownBanned: "is banned, because it sent too many invalid packets",
	gossip.DownFull:   "was disconnected, because it did not receive fast enough",
}

// Left reports why the link to a neighbour has closed.
func (r *Reporter) Left(e gossip.Down) {
	r.departed[e.Peer] = true
	r.Say("left       %s %s", r.Members.Name(e.Peer), cmp.Or(departures[e.Reason], string(e.Reason)))
}

// Rewired reports the size of the run, and how many of its peers are neighbours.
func (r *Reporter) Rewired(members, neighbours int) {
	r.Say("members    %d, including this peer, which has %s", members, counted(neighbours, "neighbour"))
}

// checkPaths reports the links that have left their relay.
func (r *Reporter) checkPaths() {
	if len(r.relayed) == 0 {
		return
	}
	relayed := map[consensus.Peer]bool{}
	for _, link := range r.Stats().Neighbours {
		if link.Path == gossip.Relayed {
			relayed[link.Peer] = true
		} else if r.relayed[link.Peer] {
			r.Say("path       %s: now %s", r.Members.Name(link.Peer), link.Path)
		}
	}
	r.relayed = relayed
}

// isolationDelay is how long a peer that knows other members may lack links before it warns.
const isolationDelay = 30 * time.Second

// checkIsolation reports when the peer starts and stops training alone.
func (r *Reporter) checkIsolation(s Status) {
	if s.Joining || s.Holding || s.Links == 0 && r.meetsUnrelated() { // W140 explains the last case
		return
	}
	if s.Links > 0 {
		if r.isolationWarned {
			r.Say("together   training with other peers after %s alone", time.Since(r.isolatedSince).Round(time.Second))
		}
		r.isolationWarned, r.isolatedSince = false, time.Time{}
		r.Meter.ClearWarning("W103")
		return
	}
	if r.isolatedSince.IsZero() {
		r.isolatedSince = time.Now()
	}
	planned, neverLinked := len(r.Agent.Worker.Speakers), len(r.differences) == 0
	if planned == 1 && neverLinked && r.Agent.Worker.Speakers[0] == r.Agent.Name { // an invited peer is not listed
		return
	}
	expectsOthers := len(r.Members.List()) > 1 || planned > 1 && neverLinked
	if !r.isolationWarned && (!expectsOthers || time.Since(r.isolatedSince) >= isolationDelay) {
		r.isolationWarned = true
		r.warn("W103", fmt.Sprintf("step %-5d", s.Steps), "alone; training by itself until another peer joins")
	}
}

// DuplicateIdentity warns, once per agent, that another agent uses this peer's key.
func (r *Reporter) DuplicateIdentity(e gossip.SameKey) {
	if r.duplicate == e.Other {
		return
	}
	r.duplicate = e.Other
	earlier := ""
	if e.Earlier {
		earlier = "; this one trains alone meanwhile"
	}
	by := ""
	if e.By != "" {
		by = ", says " + e.By
	}
	text := fmt.Sprintf("%s uses the identity of this agent%s: delete %s on the machine that has a copy, "+
		"and start its agent again%s", e.Other, by, r.Agent.Identity.KeyFile, earlier)
	r.warn("W106", "identity", text)
}

// checkContacts explains once why no peer has been reached.
func (r *Reporter) checkContacts() {
	if r.contactsSettled || time.Duration(r.Now()) < minInterval {
		return
	}
	contacts := r.Contacts()
	text := dialFailures(contacts)
	if len(contacts) == 0 && r.Agent.Network.Discovery.MDNS {
		text = discoveryHint(r.Agent.Run, r.RunKeyID)
	}
	if text != "" {
		r.contactsSettled = true
		r.Say("%s", text)
	}
}

// discoveryHint explains an unsuccessful mDNS search. The service name depends on the run's name and key, so
// mismatched peers never see each other and cannot report the mismatch.
func discoveryHint(run, fingerprint string) string {
	if fingerprint != "" {
		run += " and run key " + fingerprint
	}
	return fmt.Sprintf("alone      no peer found yet in the local network. If one is running, check that it prints "+
		"run %s, or give its address with --peer, because a firewall may hide it", run)
}

// dialFailures lists the state of each bootstrap address, or returns "" if any answered. A rejection is reported
// separately, in more detail.
func dialFailures(contacts []gossip.Contact) string {
	if len(contacts) == 0 {
		return ""
	}
	addresses := "addresses"
	if len(contacts) == 1 {
		addresses = "address"
	}
	text := fmt.Sprintf("no peer reached yet (%d %s, 0 answered); retrying", len(contacts), addresses)
	for _, c := range contacts {
		if c.State == gossip.ContactOK || c.State == gossip.ContactRejected {
			return ""
		}
		text += fmt.Sprintf("\n  %s: %s %s", c.Addr, c.State, c.Detail)
	}
	return text
}

// maxRejections limits the distinct rejections printed per minute, because remote peers control their text.
const maxRejections = 20

// Rejected queues a message about a rejected frame or handshake.
func (r *Reporter) Rejected(e gossip.Rejected) {
	r.contactsSettled = true
	text := fmt.Sprintf("%s: %s: %s", r.Members.Name(e.Peer), e.Reason, e.Detail)
	if _, printed := r.rejections[text]; !printed && len(r.rejections) < maxRejections {
		r.rejections[text] = time.Time{}
	}
}

// printRejections prints the queued rejections, each at most once a minute.
func (r *Reporter) printRejections() {
	for text, printed := range r.rejections {
		switch {
		case printed.IsZero():
			notice.Refusal.Sayf(r.Say, "refused", "%s", text)
			r.rejections[text] = time.Now()
		case time.Since(printed) > time.Minute:
			delete(r.rejections, text)
		}
	}
}

// checkUnlinked warns of each member to which this peer cannot link, once until that changes.
func (r *Reporter) checkUnlinked() {
	unlinked := map[consensus.Peer]bool{}
	for _, f := range r.Unlinked() {
		if unlinked[f.Peer] = true; !r.unlinked[f.Peer] {
			name := f.Name
			if name == string(f.Peer) { // the mesh has no name for a member that has expired
				name = r.Members.Name(f.Peer)
			}
			r.warn("W124", "unlinked", fmt.Sprintf("cannot link to %s: %s; %s (%s)", name, f.Cause, f.Next,
				r.Command("doctor")))
		}
	}
	if len(unlinked) == 0 && len(r.unlinked) > 0 {
		r.Meter.ClearWarning("W124")
	}
	r.unlinked = unlinked
}

// checkUnreachable warns while announced members are ignored because they cannot be reached.
func (r *Reporter) checkUnreachable(count int) {
	if !r.unreachable.update(count > 0, time.Now()) {
		return
	}
	if count == 0 {
		r.Meter.ClearWarning("W109")
		return
	}
	r.warn("W109", "members", fmt.Sprintf("%d more were announced but are unreachable, and are ignored; if they are "+
		"forged, give the run a key (access.key_file)", count))
}
