package client

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// serveAPI runs a server that newListClient trusts, and returns its URL. h gets all requests but
// the check of the release.
func serveAPI(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.MinLevelHeader, strconv.Itoa(cluster.MinFeatureLevel))
		if r.URL.Path != "/version" {
			h(w, r)
		}
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

func newListClient(t *testing.T, urls ...string) *Client {
	s := httptest.NewTLSServer(nil) // all test servers have the same certificate
	defer s.Close()
	c := &Client{base: urls[0], listed: urls, remote: true, hasCA: true}
	c.http.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}}
	t.Cleanup(c.Disconnect)
	return c
}

func refuseWith(e wire.Error) http.HandlerFunc {
	e.Code = e.Reason.HTTPStatus()
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(e.Code)
		_ = json.NewEncoder(w).Encode(e)
	}
}

func loseAnswer(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

const closedURL = "https://127.0.0.1:1"

func TestNextURLIsTriedOnlyIfSafe(t *testing.T) {
	stranger := serveAPI(t, func(http.ResponseWriter, *http.Request) { t.Error("an unverified server got a request") })
	for _, c := range []struct {
		name, first      string
		reads, isChanged bool // whether the second server gets a read, and a change
	}{
		{"closed port", closedURL, true, true},
		{"wrong certificate", strings.Replace(stranger, "127.0.0.1", "localhost", 1), true, true},
		{"not the master", serveAPI(t, refuseWith(wire.Error{Reason: cluster.CodeNotMaster, Node: "node2"})), true, true},
		{"stale map", serveAPI(t, refuseWith(wire.Error{Reason: cluster.CodeMapStale})), true, true},
		{"no longer the master", serveAPI(t, refuseWith(wire.Error{Reason: cluster.CodeNotMaster, Node: "node2", Unsure: true})), true, false},
		{"no majority", serveAPI(t, refuseWith(wire.Error{Reason: cluster.CodeNoQuorum})), true, false},
		{"lost answer", serveAPI(t, loseAnswer), true, false},
		{"forbidden", serveAPI(t, refuseWith(wire.Error{Reason: cluster.CodeForbidden})), false, false},
	} {
		var served atomic.Bool
		second := serveAPI(t, func(http.ResponseWriter, *http.Request) { served.Store(true) })
		for method, want := range map[string]bool{http.MethodGet: c.reads, http.MethodPut: c.isChanged, http.MethodPost: c.isChanged} {
			err := newListClient(t, c.first, second).Call(t.Context(), method, "/2/x", nil, nil)
			if got := served.Swap(false); got != want || (err == nil) != want {
				t.Errorf("%s, %s: the second server was asked: %t, want %t; error: %v", c.name, method, got, want, err)
			}
		}
	}
}

func TestFrozenServerIsSkipped(t *testing.T) {
	defer func(old time.Duration) { SkipLimit = old }(SkipLimit)
	SkipLimit = 10 * time.Millisecond
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()

	second := serveAPI(t, func(http.ResponseWriter, *http.Request) {})
	c := newListClient(t, "https://"+frozen.Addr().String(), second)
	if err := c.Call(t.Context(), http.MethodPost, "/2/x", nil, nil); err != nil || c.URL() != second {
		t.Errorf("got %v at %s, want success at %s", err, c.URL(), second)
	}
}

func TestOnMasterSkipsADeadURL(t *testing.T) {
	c := newListClient(t, closedURL, serveAPI(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"rolekey":{"ready":true}}`) }))
	c.follows = true
	if err := c.Call(t.Context(), http.MethodPost, "/2/x", nil, nil); err != nil {
		t.Error(err)
	}
}

func TestEveryDeadURLIsNamed(t *testing.T) {
	err := newListClient(t, closedURL, "https://127.0.0.2:1").GetOnce(t.Context(), "/2/x", nil)
	if text := fmt.Sprint(err); !strings.Contains(text, closedURL) || !strings.Contains(text, "https://127.0.0.2:1") {
		t.Errorf("got %v, want both URLs", err)
	}
}

func TestUnknownCAIsReportedForItsOwnURL(t *testing.T) {
	stranger := serveAPI(t, func(http.ResponseWriter, *http.Request) { t.Error("an unverified server got a request") })
	c := newListClient(t, closedURL, stranger)
	c.http.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}

	err := c.GetOnce(t.Context(), "/2/x", nil)
	if want := "verifies the certificate of " + stranger; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// TestSearchPassesDeadCandidate: the user's server cannot lead to the master, and the candidate after it
// is down.
func TestSearchPassesDeadCandidate(t *testing.T) {
	follower := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/2/info" {
			fmt.Fprint(w, "{}")
			return
		}
		refuseWith(wire.Error{Reason: cluster.CodeNotMaster, Node: "node3"})(w, r)
	})
	master := serveAPI(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"rolekey":{"ready":true}}`) })

	c := newListClient(t, follower)
	c.candidates = []string{follower, closedURL, master}
	if err := c.locateMaster(t.Context()); err != nil || c.URL() != master {
		t.Errorf("the search ends at %s with %v, want %s", c.URL(), err, master)
	}
}
