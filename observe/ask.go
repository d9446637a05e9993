package observe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"
)

const (
	statePath  = "/api/v1/state"
	askTimeout = 10 * time.Second
	maxState   = 64 << 20 // enough for a mesh of many thousands of peers
)

// ErrNoAgent is wrapped in the error of Ask and AskFor if nothing accepts the connection.
var ErrNoAgent = errors.New("no agent answers")

// Ask fetches the state of the agent whose HTTP server (observe.http) listens at addr.
func Ask(ctx context.Context, addr, passwordFile string) (State, error) {
	var s State
	err := AskFor(ctx, addr, passwordFile, statePath, &s)
	return s, err
}

// AskFor is like Ask, but decodes the JSON object at another path into answer. The object must have "v":1.
func AskFor(ctx context.Context, addr, passwordFile, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+dialAddress(addr)+path, http.NoBody)
	if err != nil {
		return fmt.Errorf("%q: want host:port, such as 127.0.0.1:7777", addr)
	}
	if passwordFile != "" {
		password, err := readPassword(passwordFile)
		if err != nil {
			return err
		}
		request.SetBasicAuth("starling", password)
	}
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	var dial *net.OpError
	if errors.As(err, &dial) && dial.Op == "dial" {
		return fmt.Errorf("%w at %s", ErrNoAgent, addr)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := io.LimitReader(response.Body, maxState)
	if response.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("the agent at %s requires a password: name its configuration with -f", addr)
	}
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(body, 200)) // a partial text is still useful
		return fmt.Errorf("%s: %s: %s", addr, response.Status, strings.TrimSpace(string(text)))
	}
	var raw json.RawMessage
	var version struct{ V int }
	if json.NewDecoder(body).Decode(&raw) != nil || json.Unmarshal(raw, &version) != nil || version.V != 1 ||
		json.Unmarshal(raw, answer) != nil {
		return fmt.Errorf("the server at %s is not an agent of this version", addr)
	}
	return nil
}

// dialAddress replaces the unspecified host of a listening address by localhost.
func dialAddress(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if ip, parseErr := netip.ParseAddr(host); err == nil && (host == "" || parseErr == nil && ip.IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return addr
}
