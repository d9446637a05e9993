package observe

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/internal/disk"
)

// Orchestrators probe these two without a password.
const (
	healthPath = "/healthz"
	readyPath  = "/readyz"
)

// guard is the middleware that checks the host name and the password of every request.
type guard struct {
	hosts    []string
	password string
}

// CheckAddress validates the address of a server. An address that other machines can reach requires a password.
func CheckAddress(addr, passwordFile string) error {
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return fmt.Errorf("%q: want host:port, such as 127.0.0.1:7777", addr)
	}
	if passwordFile == "" && !loopback(host) {
		return fmt.Errorf("%s can be reached from other machines: "+
			"set observe.password_file, or listen on 127.0.0.1", addr)
	}
	return nil
}

func newGuard(config ServerConfig) (*guard, error) {
	if err := CheckAddress(config.Addr, config.PasswordFile); err != nil {
		return nil, fmt.Errorf("observe.http %w", err)
	}
	host, _, err := net.SplitHostPort(config.Addr)
	g := &guard{hosts: append([]string{"localhost", host}, config.Hosts...)}
	if config.PasswordFile != "" {
		g.password, err = readPassword(config.PasswordFile)
	}
	return g, err
}

func loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// maxPasswordFile is the number of bytes of a password file that are read.
const maxPasswordFile = 64 << 10

// readPassword returns the first line of a file.
func readPassword(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("observe.password_file: %w", disk.HintExtension(path, err))
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxPasswordFile))
	if err != nil {
		return "", fmt.Errorf("observe.password_file: %w", err)
	}
	text, err := charset.Decode(content)
	if err != nil {
		return "", fmt.Errorf("observe.password_file %s: %w", path, err)
	}
	line, _, ended := strings.Cut(string(text), "\n")
	if !ended && len(content) == maxPasswordFile {
		return "", fmt.Errorf("observe.password_file %s: the first line is too long; write a password there", path)
	}
	if strings.ContainsRune(line, utf8.RuneError) { // also matches invalid bytes, whose code page is unknown
		return "", fmt.Errorf("observe.password_file %s: the password is not UTF-8, but in a code page such as "+
			"Windows-1252; save the file as UTF-8", path)
	}
	password := strings.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
	if password == "" {
		return "", fmt.Errorf("observe.password_file %s: the first line is empty; write a password there", path)
	}
	return password, nil
}

// wrap checks the host name, the password and the origin, in that order.
func (g *guard) wrap(next http.Handler) http.Handler {
	next = http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'")
		h.Set("Cache-Control", "no-store")
		if !g.knownHost(r.Host) {
			http.Error(w, "unknown host name: add it to observe.hosts", http.StatusMisdirectedRequest)
			return
		}
		if !g.authorised(r) {
			h.Set("WWW-Authenticate", `Basic realm="starling", charset="UTF-8"`)
			http.Error(w, "wrong or missing password", http.StatusUnauthorized)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
		next.ServeHTTP(w, r)
	})
}

// knownHost reports whether the Host header is an IP address or a configured name.
func (g *guard) knownHost(hostport string) bool {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	return slices.ContainsFunc(g.hosts, func(known string) bool { return strings.EqualFold(known, host) })
}

func (g *guard) authorised(r *http.Request) bool {
	if g.password == "" || r.URL.Path == healthPath || r.URL.Path == readyPath {
		return true
	}
	user, password, _ := r.BasicAuth()
	return user == "starling" && constantTimeEqual(password, g.password)
}

// constantTimeEqual compares two strings in a time that does not reveal where they differ.
func constantTimeEqual(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}
