package rapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/statuspage"
)

// page asks for a part of the status page. openapi.yaml does not describe it.
func (r *remote) page(verb, path, user string, header ...string) *httptest.ResponseRecorder {
	req := httptest.NewRequest(verb, path, nil)
	if user != "" {
		req.SetBasicAuth(user, "password of "+user)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	r.h.ServeHTTP(w, req)
	return w
}

// TestStatusPageIsGuarded: only callers who may read see the page, no other site's page can use
// or frame it, and it takes nothing but GET.
func TestStatusPageIsGuarded(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 3)
	r.AuditLog = filepath.Join(t.TempDir(), "audit.log")
	r.user("reader", "password of reader", cluster.PermissionRead)
	r.user("admin", "password of admin", cluster.PermissionAdmin)
	for _, path := range []string{"/ui/", "/ui/ui.js", "/ui/ui.css", "/ui/icon.svg", "/ui/status"} {
		w := r.page("GET", path, "reader")
		h := w.Header()
		if w.Code != http.StatusOK || w.Body.Len() == 0 {
			t.Errorf("%s: %d", path, w.Code)
		}
		policy := h.Get("Content-Security-Policy")
		if !strings.Contains(policy, "default-src 'none'") || !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") ||
			h.Get("X-Content-Type-Options") != "nosniff" || h.Get("Referrer-Policy") != "no-referrer" {
			t.Errorf("%s: %v", path, h)
		}
		for name, c := range map[string]struct {
			w    *httptest.ResponseRecorder
			code int
		}{
			"nobody":       {r.page("GET", path, ""), http.StatusUnauthorized},
			"another site": {r.page("GET", path, "reader", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "no-cors", "Sec-Fetch-Dest", "script"), http.StatusForbidden},
			"another host": {r.page("GET", path, "reader", "Sec-Fetch-Site", "same-site", "Sec-Fetch-Mode", "cors", "Sec-Fetch-Dest", "empty"), http.StatusForbidden},
			"a frame":      {r.page("GET", path, "reader", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate", "Sec-Fetch-Dest", "iframe"), http.StatusForbidden},
			"POST":         {r.page("POST", path, "admin"), http.StatusNotImplemented},
		} {
			if c.w.Code != c.code {
				t.Errorf("%s of %s: %d", path, name, c.w.Code)
			}
		}
	}
	if w := r.page("GET", "/ui/", "reader", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate", "Sec-Fetch-Dest", "document"); w.Code != http.StatusOK {
		t.Errorf("a link from elsewhere: %d", w.Code)
	}
	if w := r.page("GET", "/ui/nosuch", "reader"); w.Code != http.StatusNotFound {
		t.Errorf("a file that is not there: %d", w.Code)
	}
	for user, people := range map[string]bool{"reader": false, "admin": true} {
		var s statuspage.Status
		if err := json.Unmarshal(r.page("GET", "/ui/status", user).Body.Bytes(), &s); err != nil {
			t.Fatal(err)
		}
		if len(s.Nodes) != 3 || !s.Leads || (s.People != nil) != people || (s.Audit != nil) != people {
			t.Errorf("%s gets %+v", user, s)
		}
	}
}

// TestStatusPageWithoutMaster: a browser gets a page that says why, and no data.
func TestStatusPageWithoutMaster(t *testing.T) {
	r := newRemote(t, 3)
	r.Fail(cluster.Errorf(cluster.CodeNoQuorum, "no master for <10 s>").WithHint("start the other voters"), nil)
	w := r.page("GET", "/ui/", "")
	text := w.Body.String()
	if w.Code != http.StatusServiceUnavailable || !strings.HasPrefix(w.Header().Get("Content-Type"), "text/html") ||
		!strings.Contains(text, "no master for &lt;10 s&gt;") || !strings.Contains(text, "start the other voters") || strings.Contains(text, "high load") {
		t.Errorf("%d: %s", w.Code, text)
	}
	for path, want := range map[string]int{"/ui/ui.css": http.StatusOK, "/ui/status": http.StatusServiceUnavailable, "/ui/events": http.StatusServiceUnavailable} {
		if w := r.page("GET", path, ""); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
}

// TestLoginPromptIsNoEvent: the audit log has a wrong password, but not the request after which
// a browser asks for one.
func TestLoginPromptIsNoEvent(t *testing.T) {
	rapi.FastHashes(t)
	b := rapitest.New(t, 1)
	var events int
	r := &remote{h: rapi.NewRemote(b, b.Now, rapi.NewLogins(b.State, b.Now).Identify, func(audit.Event) { events++ })}
	for user, want := range map[string]int{"": 0, "stranger": 1} {
		events = 0
		if w := r.page("GET", "/ui/", user); w.Code != http.StatusUnauthorized || events != want {
			t.Errorf("user %q: status %d and %d events", user, w.Code, events)
		}
	}
}
