package ui

import (
	"embed"
	"fmt"
	"net/http"
	"time"

	"rolekey/cluster"
)

//go:embed page
var files embed.FS

// Prefix is where the page is, and where all that it loads is.
const Prefix = "/ui/"

// policy lets the page load its own script, style and data, and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Protect sets the headers that all answers below Prefix have.
func Protect(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// Wanted reports whether the person at the browser wants the request, and not the page of
// another site. A link from elsewhere may open the page in a window.
func Wanted(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none", "same-origin": // a program sends none
		return true
	}
	return r.URL.Path == Prefix && r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// mostListeners bounds the browsers that one candidate keeps up to date.
const mostListeners = 64

// Page serves the files and the data. It does not check who asks.
type Page struct {
	feed  *Feed
	slots chan struct{}
	allow func(*http.Request) cluster.Permission
}

// New makes the page. allow returns the permission of a caller who may read.
func New(feed *Feed, allow func(*http.Request) cluster.Permission) *Page {
	return &Page{feed: feed, slots: make(chan struct{}, mostListeners), allow: allow}
}

// ServeHTTP implements http.Handler.
func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch name := r.URL.Path[len(Prefix):]; name {
	case "":
		file(w, "index.html", "text/html; charset=utf-8")
	case "ui.css", "ui.js", "icon.svg":
		file(w, name, fileTypes[name])
	case "status":
		p.status(w, r)
	case "events":
		p.events(w, r)
	default:
		http.NotFound(w, r)
	}
}

var fileTypes = map[string]string{"ui.css": "text/css; charset=utf-8", "ui.js": "text/javascript; charset=utf-8", "icon.svg": "image/svg+xml"}

func file(w http.ResponseWriter, name, kind string) {
	text, err := files.ReadFile("page/" + name)
	if err != nil {
		http.Error(w, "the program lacks this file", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", kind)
	_, _ = w.Write(text) // the peer may have closed the connection
}

func (p *Page) status(w http.ResponseWriter, r *http.Request) {
	news := p.feed.News()
	w.Header().Set("Content-Type", "application/json")
	if news.Trouble {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = fmt.Fprintf(w, "%s\n", news.For(p.allow(r)))
}

// Times of a stream. It ends after streamLife, and the browser opens another, which checks the
// login again. It also ends as soon as anybody may have lost the access.
const (
	look       = 500 * time.Millisecond
	streamLife = 10 * time.Minute
	heartbeat  = 5 * time.Second
	patience   = 20 * time.Second // with a browser that does not read
)

// events sends the data as server-sent events whenever it changed.
func (p *Page) events(w http.ResponseWriter, r *http.Request) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	default:
		http.Error(w, "too many browsers show this page; use another candidate", http.StatusServiceUnavailable)
		return
	}

	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // or nginx as a proxy holds events back
	s := stream{w: w, conn: http.NewResponseController(w), may: p.allow(r)}
	_ = s.conn.SetReadDeadline(time.Time{}) // not supported: the server ends the stream, and the browser comes again

	ticks := time.NewTicker(look)
	end := time.NewTimer(streamLife)
	defer ticks.Stop()
	defer end.Stop()

	for first := p.feed.News().Logins; ; {
		news := p.feed.News()
		if news.Logins != first || s.tell(&news) != nil {
			return
		}
		select {
		case <-ticks.C:
		case <-end.C:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// stream is one browser.
type stream struct {
	w     http.ResponseWriter
	conn  *http.ResponseController
	may   cluster.Permission
	seen  uint64 // the serial number of the data that it has
	wrote time.Time
}

// tell sends news, or from time to time a sign of life.
func (s *stream) tell(news *News) error {
	if news.Serial == s.seen && time.Since(s.wrote) < heartbeat {
		return nil
	}
	s.wrote = time.Now()
	_ = s.conn.SetWriteDeadline(s.wrote.Add(patience)) // not supported: the server's own limit counts
	event := "status"
	text := news.For(s.may)
	switch {
	case news.Serial == s.seen:
		event = "alive"
		text = []byte("{}")
	case news.Trouble:
		event = "trouble"
	}
	s.seen = news.Serial
	if _, err := fmt.Fprintf(s.w, "retry: 1000\nevent: %s\ndata: %s\n\n", event, text); err != nil {
		return fmt.Errorf("send to a browser: %w", err)
	}
	return s.conn.Flush()
}
