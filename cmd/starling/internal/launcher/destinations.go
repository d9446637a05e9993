package launcher

// This file reads the names of hosts.

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// maxDestination allows for a user, the longest DNS name and a port.
const maxDestination = 512

var (
	// listItem matches the text up to a comma outside brackets.
	listItem     = regexp.MustCompile(`(?:\[[\d,-]+\]|[^,])*`)
	numberRanges = regexp.MustCompile(`\[(\d+(?:-\d+)?(?:,\d+(?:-\d+)?)*)\]`)
	withPort     = regexp.MustCompile(`^([^:/]*@)?([^:/@]+|\[[\da-fA-F:.]+\]):\d+$`)
	withPassword = regexp.MustCompile(`^(ssh://)?[^:/@]+:[^/@][^@]*@`)
	portOption   = regexp.MustCompile(`^ssh |(^| )-p ?\d+( |$)`)
)

// PortAdvice is the next step for a user who has copied the arguments of ssh.
const PortAdvice = "write a host with its port as in root@192.0.2.7:2222"

// ExpandHosts returns a host like h for each destination in a list such as a,gpu[1-3,7].
func ExpandHosts(list string, h Host) (hosts []Host, err error) {
	for pending := listItem.FindAllString(list, MaxPeers+1); len(pending) > 0; {
		h.Destination = strings.TrimSpace(pending[0])
		if err := checkDestination(h.Destination); err != nil {
			return nil, err
		}
		expanded, err := expandRange(h.Destination)
		if err != nil {
			return nil, err
		}
		if expanded == nil {
			hosts = append(hosts, h)
		}
		if pending = append(expanded, pending[1:]...); len(hosts)+len(pending) > MaxPeers {
			return nil, errTooMany
		}
	}
	return hosts, nil
}

var errTooMany = fmt.Errorf("starling run starts at most %d peers: invite the others", MaxPeers)

// expandRange replaces the first pair of brackets with each of its numbers. It returns nil if there is none.
func expandRange(text string) (expanded []string, err error) {
	at := numberRanges.FindStringSubmatchIndex(text)
	if at == nil {
		return nil, nil
	}
	for part := range strings.SplitSeq(text[at[2]:at[3]], ",") {
		from, to, _ := strings.Cut(part, "-")
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(cmp.Or(to, from))
		if firstErr != nil || lastErr != nil || last < first || last-first >= MaxPeers {
			return nil, fmt.Errorf("%q is not a range of up to %d hosts: write one as in gpu[1-3]", text, MaxPeers)
		}
		for i := range last - first + 1 {
			expanded = append(expanded, fmt.Sprintf("%s%0*d%s", text[:at[0]], len(from), first+i, text[at[1]:]))
		}
	}
	return expanded, nil
}

func checkDestination(text string) error {
	const advice = "give a destination of ssh, such as gpu1 or ada@192.0.2.7"
	switch {
	case len(text) > maxDestination:
		return fmt.Errorf("a host's name has %d bytes, and the limit is %d: %s", len(text), maxDestination, advice)
	case withPassword.MatchString(text):
		return errors.New("a host's name contains a password: leave it out, and ssh asks for it")
	case text == "" || strings.ContainsFunc(text, unicode.IsControl):
		return fmt.Errorf("%q is not a host: %s", text, advice)
	case portOption.MatchString(text):
		return fmt.Errorf("%q is not a host: %s", text, PortAdvice)
	}
	return nil
}

// sshForm returns a destination as ssh takes it, which is with a port only in a URL.
func sshForm(destination string) string {
	if withPort.MatchString(destination) {
		return "ssh://" + destination
	}
	return destination
}
