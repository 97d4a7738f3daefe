package statuspage

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
)

// follow keeps a stream open for a time, and returns what it got.
func follow(feed *Feed, may cluster.Permission, d time.Duration) string {
	page := New(feed, func(*http.Request) cluster.Permission { return may })
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	w := httptest.NewRecorder()
	page.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/ui/events", nil))
	return w.Body.String()
}

// TestStreamSendsNewsOnly: nothing is built more often than allowed, an unchanged cluster costs
// little, and a change and a failure arrive at once.
func TestStreamSendsNewsOnly(t *testing.T) {
	f := newField(t)
	f.State, f.Now = f.lab.S, f.lab.Now.Add(time.Minute)
	synctest.Test(t, func(t *testing.T) {
		asked, broken := 0, false
		feed := NewFeed(func() (*Facts, error) {
			if asked++; broken {
				return nil, errors.New("the others are lost")
			}
			return f.assess(), nil
		})
		text := follow(feed, cluster.PermissionRead, 4*time.Second)
		if n := strings.Count(text, "event: status"); n != 1 {
			t.Errorf("%d times the same data: %s", n, text)
		}
		if asked > 10 {
			t.Errorf("built %d times in 4 s", asked)
		}
		if text := follow(feed, cluster.PermissionRead, 12*time.Second); strings.Count(text, "event: status") > 4 {
			t.Errorf("leases are sent too often: %s", text)
		}
		broken = true
		time.Sleep(time.Second) // why-sleep: virtual time, in which the feed may build again
		if text := follow(feed, cluster.PermissionRead, 7*time.Second); !strings.Contains(text, "event: trouble\ndata: {\"message\":\"the others are lost\"}") || !strings.Contains(text, "event: alive") {
			t.Errorf("the failure: %s", text)
		}
	})
}

// TestStreamsAreBounded: browsers over the limit are refused, and the others stay.
func TestStreamsAreBounded(t *testing.T) {
	f := newField(t)
	f.State, f.Now = f.lab.S, f.lab.Now
	synctest.Test(t, func(t *testing.T) {
		page := New(NewFeed(func() (*Facts, error) { return f.assess(), nil }), func(*http.Request) cluster.Permission { return cluster.PermissionRead })
		ctx, cancel := context.WithCancel(t.Context())
		ask := func() int {
			w := httptest.NewRecorder()
			page.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/ui/events", nil))
			return w.Code
		}
		for range mostListeners {
			go ask()
		}
		synctest.Wait()
		if code := ask(); code != http.StatusServiceUnavailable {
			t.Errorf("one too many gets %d", code)
		}
		cancel()
		synctest.Wait()
		if len(page.slots) != 0 {
			t.Errorf("%d places stay taken", len(page.slots))
		}
	})
}
