package statuspage

import (
	"embed"
	"fmt"
	"net/http"
	"time"

	"rolekey/cluster"
)

//go:embed page
var files embed.FS

// Prefix is the URL path of the status page, and the prefix of everything that the page loads.
const Prefix = "/ui/"

// policy is the Content-Security-Policy. It lets the page load its own script, style, images and data,
// and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Protect sets the security and caching headers for responses to paths below Prefix.
func Protect(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// Wanted reports whether r comes from the user or from the status page itself, rather than from a page
// of another site. The one cross-site request that it allows is following a link to the page in a
// top-level window.
func Wanted(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none", "same-origin": // clients other than browsers do not send this header
		return true
	}
	return r.URL.Path == Prefix && r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// mostListeners is the maximum number of browsers to which one candidate streams updates.
const mostListeners = 64

// Page is the HTTP handler for the files and the data of the status page. It does not authenticate its
// callers.
type Page struct {
	feed  *Feed
	slots chan struct{}
	allow func(*http.Request) cluster.Permission
}

// New returns a Page that serves the data of the given Feed. The function allow returns the permission
// of a request's sender. Requests must reach the Page only if the sender has at least read access.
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
	_, _ = w.Write(text) // ignore the error: the client may have closed the connection
}

func (p *Page) status(w http.ResponseWriter, r *http.Request) {
	news := p.feed.News()
	w.Header().Set("Content-Type", "application/json")
	if news.Trouble {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = fmt.Fprintf(w, "%s\n", news.For(p.allow(r)))
}

// Timing of an event stream. A stream ends after streamLife, and also as soon as anybody may have lost
// access to the page. The browser then opens a new stream, for which its login is checked again.
const (
	pollInterval = 500 * time.Millisecond
	streamLife   = 10 * time.Minute
	heartbeat    = 5 * time.Second
	writeTimeout = 20 * time.Second // write timeout, in case a browser stops reading
)

// events streams the page's data as server-sent events, sending it again whenever it changes.
func (p *Page) events(w http.ResponseWriter, r *http.Request) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	default:
		http.Error(w, "too many browsers show this page; use another candidate", http.StatusServiceUnavailable)
		return
	}

	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // keeps an nginx proxy from buffering the events
	s := stream{w: w, conn: http.NewResponseController(w), callerPermission: p.allow(r)}
	// Clear the read deadline. If that is not supported, the server's timeout ends the stream, and the
	// browser reconnects.
	_ = s.conn.SetReadDeadline(time.Time{})

	ticks := time.NewTicker(pollInterval)
	end := time.NewTimer(streamLife)
	defer ticks.Stop()
	defer end.Stop()

	for first := p.feed.News().Logins; ; {
		news := p.feed.News()
		if news.Logins != first || s.sendUpdate(&news) != nil {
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

// stream is the connection over which one browser receives server-sent events.
type stream struct {
	w                http.ResponseWriter
	conn             *http.ResponseController
	callerPermission cluster.Permission
	seen             uint64 // Serial of the last News that was sent
	wrote            time.Time
}

// sendUpdate sends the given data to the browser. If the browser already has this data, sendUpdate
// instead sends a keep-alive event, at most once per heartbeat interval.
func (s *stream) sendUpdate(news *News) error {
	if news.Serial == s.seen && time.Since(s.wrote) < heartbeat {
		return nil
	}

	s.wrote = time.Now()
	_ = s.conn.SetWriteDeadline(s.wrote.Add(writeTimeout)) // if unsupported, the server's own timeout applies

	event := "status"
	text := news.For(s.callerPermission)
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
