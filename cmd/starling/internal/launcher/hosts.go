package launcher

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/settings"
)

// MaxPeers is the largest number of peers that the launcher manages.
const MaxPeers = 256

// Local is the destination that stands for the launcher's machine, without ssh.
const Local = "localhost"

// A Host is a machine and its options.
type Host struct {
	Destination string `json:"destination"` // as for ssh, or Local

	Count   int     `json:"peers,omitempty"`
	PerGPU  bool    `json:"per_gpu,omitempty"` // Count is 0 until its free GPUs are counted
	Dir     string  `json:"dir,omitempty"`
	Folder  string  `json:"folder,omitempty"`
	Venv    string  `json:"venv,omitempty"`
	Address string  `json:"address,omitempty"`
	Port    int     `json:"port,omitempty"`
	Slow    float64 `json:"slow,omitempty"`
	Link    string  `json:"link,omitempty"`
	Memory  int64   `json:"memory,omitempty"` // bytes of frozen weights on its device; 0: as many as fit
}

func (h Host) local() bool { return h.Destination == Local }

// dir returns the launcher's folder on the host, in a form that no program takes for an option.
func (h Host) dir() string {
	dir := cmp.Or(h.Dir, StateDir)
	if !h.local() { // the remote shell starts in the home directory
		dir = strings.TrimPrefix(strings.TrimSuffix(dir, "/")+"/", "~/")
	}
	if strings.HasPrefix(dir, "/") || strings.HasPrefix(dir, "~") && h.local() {
		return dir
	}
	return "./" + dir
}

// options lists the options of a line in a host file.
var options = []string{"peers", "venv", "dir", "folder", "address", "port", "slow", "link", "memory"}

// SetOption sets an option from its text.
func (h *Host) SetOption(name, value string) (err error) {
	if strings.ContainsFunc(value, unicode.IsControl) {
		return fmt.Errorf("%s %q has a control character", name, value)
	}
	switch name {
	case "peers", "slots": // the word of MPI and DeepSpeed
		h.Count = 0
		if h.PerGPU = value == "gpus"; !h.PerGPU {
			h.Count, err = parseCount(value, MaxPeers)
		}
	case "port":
		h.Port, err = parseCount(value, 65535)
	case "venv":
		h.Venv = value
	case "dir":
		h.Dir = value
	case "folder":
		h.Folder = value
	case "address":
		if h.Address = value; !isAddress(value) {
			err = errors.New("give an IP address or a host name, with :PORT if another port is forwarded")
		}
	case "slow":
		h.Slow, err = strconv.ParseFloat(strings.TrimSuffix(value, "x"), 64)
		if err != nil || !(h.Slow >= 1 && h.Slow <= 1000) {
			err = errors.New("give a factor from 1 to 1000")
		}
	case "link":
		h.Link, err = value, new(settings.Rate).UnmarshalText([]byte(value))
	case "memory":
		h.Memory, err = parseMemory(value)
	default:
		return fmt.Errorf("unknown option %q: the options are %s", name, strings.Join(options, ", "))
	}
	if err != nil {
		return fmt.Errorf("%s %q: %w", name, value, err)
	}
	return nil
}

func parseCount(text string, most int) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, fmt.Errorf("give a number from 1 to %d", most)
	}
	return n, nil
}

func parseMemory(text string) (int64, error) {
	var size settings.Bytes
	if err := size.UnmarshalText([]byte(text)); err != nil || size < 1 {
		return 0, errors.New("give a size above 0, such as 6GB")
	}
	return int64(size), nil
}

var dnsName = regexp.MustCompile(`^\w[\w.-]*$`)

func isAddress(text string) bool {
	name := host.ParseAddress(text, 0).Host
	return net.ParseIP(name) != nil || dnsName.MatchString(name)
}

// ParseHostFile reads lines of a destination and its options, as in gpu1 peers=2 venv="~/my env". An option that a
// line lacks is that of defaults.
func ParseHostFile(name, text string, defaults Host) (hosts []Host, err error) {
	for number, line := range strings.Split(text, "\n") {
		more, err := parseLine(line, defaults)
		if hosts = append(hosts, more...); len(hosts) > MaxPeers {
			err = errTooMany
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, number+1, err)
		}
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("%s names no host: write one on each line", name)
	}
	return hosts, nil
}

// maxHostLine bounds a line of a host file.
const maxHostLine = 8192

func parseLine(line string, h Host) ([]Host, error) {
	if len(line) > maxHostLine {
		return nil, fmt.Errorf("the line has more than %d bytes: write one host on each line", maxHostLine)
	}
	words, err := splitWords(line)
	if err != nil || len(words) == 0 {
		return nil, err
	}
	list := words[0]
	for _, word := range words[1:] {
		option, value, isOption := strings.Cut(word, "=")
		switch {
		case isOption:
			err = h.SetOption(option, value)
		case strings.HasSuffix(list, ",") || strings.HasPrefix(word, ","):
			list += word
		case portOption.MatchString(strings.Join(words, " ")):
			err = errors.New("this is a command of ssh: " + PortAdvice)
		default:
			err = fmt.Errorf("%q is not an option such as peers=2: write one host on each line", word)
		}
		if err != nil {
			return nil, err
		}
	}
	return ExpandHosts(strings.TrimSuffix(list, ","), h)
}

// splitWords splits a line at spaces outside quotes, up to a word that begins with #.
func splitWords(line string) (words []string, err error) {
	var quote rune
	inWord := false
	for _, r := range line {
		switch {
		case quote == 0 && unicode.IsSpace(r):
			inWord = false
			continue
		case !inWord && r == '#':
			return words, nil
		case !inWord:
			words, inWord = append(words, ""), true
		}
		switch {
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		default:
			words[len(words)-1] += string(r)
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the quote %c is not closed", quote)
	}
	return words, nil
}

// AddPeers appends the peers of hosts to those that a run has. A peer is named after its host, and numbered if the
// host has several.
func AddPeers(peers []Peer, hosts []Host) ([]Peer, error) {
	peers, first := slices.Clone(peers), len(peers)
	counts := map[string]int{}
	for _, p := range peers {
		counts[p.Destination]++
	}
	for _, h := range hosts {
		for i := range max(h.Count, 1) {
			p := Peer{Host: h, Index: counts[h.Destination], Added: first > 0}
			if public := host.ParseAddress(h.Address, 0); public.Port != 0 { // it leads to one port of the host
				public.Port += i
				p.Address = public.String()
				p.Port = cmp.Or(p.Port, host.DefaultPort)
			}
			if counts[h.Destination]++; p.Port != 0 {
				p.Port += i
			}
			if peers = append(peers, p); len(peers) > MaxPeers {
				return nil, errTooMany
			}
		}
	}
	for i := first; i < len(peers); i++ {
		peers[i].Name = peerName(peers[i], counts[peers[i].Destination] > 1, peers[:i])
	}
	return peers, nil
}

func peerName(p Peer, numbered bool, earlier []Peer) string {
	base := plainName(p.Destination[strings.LastIndex(p.Destination, "@")+1:])
	name, number := base, p.Index+1
	if numbered && p.local() {
		base = "peer"
	}
	if numbered {
		name = fmt.Sprintf("%s-%d", base, number)
	}
	for slices.ContainsFunc(earlier, func(other Peer) bool { return strings.EqualFold(other.Name, name) }) {
		number++
		name = fmt.Sprintf("%s-%d", base, number)
	}
	return name
}

var notPlain = regexp.MustCompile(`[^\w.-]+`)

// plainName returns a name that is safe in a path, a configuration and a command.
func plainName(text string) string {
	name := strings.Trim(notPlain.ReplaceAllString(text, "-"), ".-")
	return cmp.Or(strings.Trim(name[:min(len(name), 48)], ".-"), "unnamed")
}

func names(peers []Peer) (all []string) {
	for _, p := range peers {
		all = append(all, p.Name)
	}
	return all
}

func findPeer(peers []Peer, name string) (Peer, error) {
	if i := slices.Index(names(peers), name); i >= 0 {
		return peers[i], nil
	}
	return Peer{}, fmt.Errorf("the run has no peer %q: its peers are %s", name, strings.Join(names(peers), ", "))
}

// SetPeerOption sets an option from PEER=VALUE, or from VALUE for all peers.
func SetPeerOption(peers []Peer, option, text string) error {
	name, value, named := strings.Cut(text, "=")
	if !named {
		value = text
	} else if _, err := findPeer(peers, name); err != nil {
		return err
	}
	for i := range peers {
		if !named || peers[i].Name == name {
			if err := peers[i].SetOption(option, value); err != nil {
				return err
			}
		}
	}
	return nil
}
