package client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
)

// releasedServer answers as the masterd of some release does, and records the requests.
type releasedServer struct {
	version string
	level   int
	gate    int    // the value of wire.MinLevelHeader, or 0 if the server does not send it
	refusal string // if not empty, the reason with which changes are refused
	drops   int    // how many requests get no answer

	mu    sync.Mutex
	asked []string
}

func (s *releasedServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = append(s.asked, r.URL.Path)
	if s.drops > 0 {
		s.drops--
		panic(http.ErrAbortHandler)
	}
	if s.gate > 0 {
		w.Header().Set(wire.MinLevelHeader, strconv.Itoa(s.gate))
	}

	switch {
	case r.URL.Path == "/2/info":
		fmt.Fprintf(w, `{"software_version":%q,"rolekey":{"feature_level":%d}}`, s.version, s.level)
	case r.URL.Path == "/missing":
		http.Error(w, `{"code":404,"reason":"not_found","message":"Not Found"}`, http.StatusNotFound)
	case r.Method != http.MethodGet && s.refusal != "":
		http.Error(w, `{"code":409,"reason":"`+s.refusal+`","message":"its own refusal"}`, http.StatusConflict)
	default:
		fmt.Fprint(w, "7")
	}
}

func (s *releasedServer) listRequests() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.asked, " ")
}

// connectTo returns a client whose first connection leads to the first server, and so on.
func connectTo(t *testing.T, servers ...*releasedServer) *Client {
	addresses := make(chan string, len(servers))
	for _, s := range servers {
		server := httptest.NewServer(s)
		t.Cleanup(server.Close)
		addresses <- server.Listener.Addr().String()
	}

	c := NewTunneled(paths.Layout{Root: t.TempDir()}, DialFunc(func(ctx context.Context) (net.Conn, error) {
		select {
		case address := <-addresses:
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		default:
			return nil, net.ErrClosed
		}
	}), nil)
	// Wait for the idle connection instead of opening a second one, which would use up a server.
	c.http.Transport.(*http.Transport).MaxConnsPerHost = 1
	t.Cleanup(c.Disconnect)
	return c
}

func TestReleaseIsChecked(t *testing.T) {
	const lowest, low = cluster.MinFeatureLevel, cluster.MinFeatureLevel - 1
	for name, c := range map[string]struct {
		server   *releasedServer
		calls    string // "/change" and failoverPath are sent with POST
		requests string
		failure  string // of the last call
	}{
		"current":             {&releasedServer{gate: lowest}, "/change /change /read", "/version /change /change /read", ""},
		"current, read first": {&releasedServer{gate: lowest}, "/read /change", "/read /change", ""},
		"parked":              {&releasedServer{gate: lowest, level: low, refusal: "conflict"}, "/change", "/version /change", "its own refusal"},
		"previous":            {&releasedServer{version: "0.10.0", gate: low, level: lowest}, "/change /read /change", "/version /2/info /change /read /change", ""},
		"previous, held":      {&releasedServer{version: "0.10.0", gate: low, level: low}, "/read /change", "/read /2/info", "nothing was changed"},
		"own version":         {&releasedServer{version: "site", level: lowest}, "/read", "/read /2/info", ""},
		"old, change":         {&releasedServer{version: "0.2.0", level: 6}, "/change", "/version /2/info", "runs Rolekey 0.2.0 at feature level 6"},
		"old, read":           {&releasedServer{version: "0.9.0", level: low}, "/read", "/read /2/info", "too old"},
		"old, unknown path":   {&releasedServer{version: "114e672", level: 6}, "/missing", "/missing /2/info", "too old"},
		"old, way out":        {&releasedServer{version: "0.9.0", level: low}, "/2/info /2/failover", "/2/info /2/failover", ""},
	} {
		client := connectTo(t, c.server)
		var err error
		for path := range strings.FieldsSeq(c.calls) {
			if err != nil {
				t.Errorf("%s: before %s: %v", name, path, err)
			}
			verb := http.MethodGet
			if path == "/change" || path == failoverPath {
				verb = http.MethodPost
			}
			err = client.Call(t.Context(), verb, path, nil, nil)
		}

		if (err == nil) != (c.failure == "") || !strings.Contains(fmt.Sprint(err), c.failure) {
			t.Errorf("%s: got %v, want %q", name, err, c.failure)
		}
		if got := c.server.listRequests(); got != c.requests {
			t.Errorf("%s: the requests are %q, want %q", name, got, c.requests)
		}
	}
}

// TestNextMasterIsChecked: what the client has learnt from one master does not hold for the next.
func TestNextMasterIsChecked(t *testing.T) {
	old := &releasedServer{version: "0.2.0", level: 6}
	c := connectTo(t, &releasedServer{gate: cluster.MinFeatureLevel, refusal: "not_master"}, old)
	err := c.Call(t.Context(), http.MethodPost, "/change", nil, nil)
	if got := old.listRequests(); cluster.CodeOf(err) != cluster.CodeConflict || got != "/version /2/info" {
		t.Errorf("%v, after the requests %q", err, got)
	}
}

// TestLostCheckIsRepeated: the change was not sent, so it is safe to try again.
func TestLostCheckIsRepeated(t *testing.T) {
	c := connectTo(t, &releasedServer{drops: 1}, &releasedServer{gate: cluster.MinFeatureLevel})
	if err := c.Call(t.Context(), http.MethodPost, "/change", nil, nil); err != nil {
		t.Error(err)
	}
}

func TestIsTooOld(t *testing.T) {
	for version, want := range map[string][2]bool{
		"0.9.0": {true, true}, "v0.2.0-3-g114e672": {true, true}, "0.3.0~20261226175114.cd0f52b18717": {true, true},
		"0.10.0": {false, true}, "0.11.0~dev": {false, true}, "1.0.0": {false, true},
		"114e672": {}, "devel": {}, "": {},
	} {
		if tooOld, known := IsTooOld(version); [2]bool{tooOld, known} != want {
			t.Errorf("%q: too old %t, known %t", version, tooOld, known)
		}
	}
}
