package browser

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
)

// Page is a window of a browser.
type Page struct {
	browser         *Browser
	target, session string

	mu       sync.Mutex
	requests []string
	problems []string
}

// Open loads a URL in a new window.
func (b *Browser) Open(url string) (*Page, error) {
	var target struct{ TargetID, SessionID string }
	err := b.call("", "Target.createTarget", map[string]any{"url": "about:blank", "newWindow": true}, &target)
	if err == nil {
		err = b.call("", "Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	}
	if err != nil {
		return nil, err
	}
	p := &Page{browser: b, target: target.TargetID, session: target.SessionID}
	b.mu.Lock()
	b.pages[p.session] = p
	b.mu.Unlock()
	for _, domain := range []string{"Page", "Runtime", "Log", "Network"} {
		if err := p.call(domain+".enable", map[string]any{}); err != nil {
			return nil, err
		}
	}
	if err := p.call("Emulation.setFocusEmulationEnabled", map[string]any{"enabled": true}); err != nil {
		return nil, err
	}
	return p, p.call("Page.navigate", map[string]any{"url": url})
}

func (p *Page) call(method string, params map[string]any) error {
	return p.browser.call(p.session, method, params, nil)
}

// record keeps the events that Requests and Problems return.
func (p *Page) record(m message) {
	var event struct {
		Request struct{ URL string }
		Entry   struct{ Level, URL string }
	}
	_ = json.Unmarshal(m.Params, &event) // other events have other fields
	p.mu.Lock()
	defer p.mu.Unlock()
	switch m.Method {
	case "Network.requestWillBeSent":
		p.requests = append(p.requests, event.Request.URL)
	case "Log.entryAdded":
		expected := strings.Contains(event.Entry.URL, "/dashboard/stream") ||
			strings.HasSuffix(event.Entry.URL, "/dashboard/orders") // the page itself reports these failures
		if event.Entry.Level == "error" && !expected {
			p.problems = append(p.problems, string(m.Params))
		}
	case "Runtime.exceptionThrown", "Page.javascriptDialogOpening":
		p.problems = append(p.problems, string(m.Params))
	}
}

// Requests returns the URLs that the page has requested.
func (p *Page) Requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests[:len(p.requests):len(p.requests)]
}

// Problems returns the page's exceptions, alerts and logged errors.
func (p *Page) Problems() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.problems[:len(p.problems):len(p.problems)]
}

// Eval evaluates a JavaScript expression, awaits it, and decodes its value into result.
func (p *Page) Eval(expression string, result any) error {
	var answer struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	params := map[string]any{"expression": expression, "returnByValue": true, "awaitPromise": true}
	if err := p.browser.call(p.session, "Runtime.evaluate", params, &answer); err != nil {
		return err
	}
	if answer.ExceptionDetails != nil {
		return fmt.Errorf("evaluate %.200s: %.1000s", expression, answer.ExceptionDetails)
	}
	if result == nil || answer.Result.Value == nil {
		return nil
	}
	return json.Unmarshal(answer.Result.Value, result)
}

// Emulate sets the size of the window and its colour scheme, light or dark.
func (p *Page) Emulate(width, height int, scheme string) error {
	size := map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}
	if err := p.call("Emulation.setDeviceMetricsOverride", size); err != nil {
		return err
	}
	features := []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}
	return p.call("Emulation.setEmulatedMedia", map[string]any{"features": features})
}

// Press presses and releases Tab, Enter or the space bar.
func (p *Page) Press(key string) error {
	codes := map[string]rune{"Tab": '\t', "Enter": '\r', " ": ' '}
	for _, kind := range []string{"keyDown", "keyUp"} {
		event := map[string]any{"type": kind, "key": key, "windowsVirtualKeyCode": codes[key]}
		if kind == "keyDown" && key != "Tab" {
			event["text"] = string(codes[key])
		}
		if err := p.call("Input.dispatchKeyEvent", event); err != nil {
			return err
		}
	}
	return nil
}

// Screenshot returns the window as a PNG image.
func (p *Page) Screenshot() ([]byte, error) {
	var image struct{ Data []byte }
	err := p.browser.call(p.session, "Page.captureScreenshot", map[string]any{}, &image)
	return image.Data, err
}

// Close closes the window.
func (p *Page) Close() error {
	return p.browser.call("", "Target.closeTarget", map[string]any{"targetId": p.target}, nil)
}
