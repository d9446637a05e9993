package launcher

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
)

// troublesPath is the file from which the page reads the launcher's troubles. An agent serves an empty one.
const troublesPath = "/dashboard/files/troubles.json"

// Forward serves the dashboard of a peer on a listener, until ctx ends. Every agent shows the whole run, so choose may
// return any peer that answers, or false if none does. That agent checks each request.
func (l *Launcher) Forward(ctx context.Context, r *Run, listener net.Listener, choose func() (Peer, bool)) {
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		p, ok := choose()
		if !ok {
			return nil, net.ErrClosed
		}
		return l.join(ctx, r, p, func(s *session) error { return s.Tunnel() })
	}}
	defer transport.CloseIdleConnections()
	server := &http.Server{ReadHeaderTimeout: answerTimeout, Handler: &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(request *httputil.ProxyRequest) {
			request.Out.URL.Scheme = "http"
			request.Out.URL.Host = Local
		},
		ModifyResponse: l.addTroubles,
		ErrorHandler:   notReady,
		ErrorLog:       slog.NewLogLogger(slog.DiscardHandler, slog.LevelError), // a stream ends whenever its agent does
	}}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	_ = server.Serve(listener) // it ends when it is closed
}

func (l *Launcher) addTroubles(response *http.Response) error {
	if response.Request.URL.Path != troublesPath || response.StatusCode != http.StatusOK {
		return nil
	}
	text, err := json.Marshal(l.troubles.list())
	defer response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(text))
	response.Header.Del("Content-Length")
	return err
}

func notReady(w http.ResponseWriter, _ *http.Request, _ error) {
	w.Header().Set("Refresh", "2")
	http.Error(w, "No peer answers yet. This page loads again in a moment.", http.StatusServiceUnavailable)
}
