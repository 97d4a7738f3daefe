package rapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// prepared is an already encoded response body with its ETag.
type prepared struct {
	text        []byte
	etag        string
	contentType string // media type; empty means application/json
}

func prepareAnswer(v any) (prepared, error) {
	text, err := encodeJSON(v)
	if err != nil {
		return prepared{}, err
	}
	return prepareText(text), nil
}

func prepareText(text []byte) prepared {
	sum := sha256.Sum256(text)
	return prepared{text: text, etag: `"` + base64.RawURLEncoding.EncodeToString(sum[:15]) + `"`}
}

// writeAnswer writes p as the response. It sends 304 Not Modified instead if the request's
// If-None-Match header matches the ETag (RFC 9110 §13.1.2).
func (p prepared) writeAnswer(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ETag", p.etag)
	w.Header().Set("Cache-Control", "no-cache")
	for _, tag := range strings.Split(r.Header.Get("If-None-Match"), ",") {
		tag = strings.TrimSpace(tag)
		if tag == p.etag || tag == "*" {
			w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	w.Header().Set("Content-Type", cmp.Or(p.contentType, "application/json"))
	_, _ = w.Write(p.text) // ignore the error: the client may have closed the connection
}

// nodeList caches the encoded list of all nodes until something in it changes. In a large cluster the
// list is several megabytes long.
type nodeList struct {
	mu    sync.Mutex
	of    *state.State
	seen  []confirmed
	ready prepared
}

// confirmed holds the parts of a node's status that appear in the list of nodes. A change in any of
// them invalidates the cached list.
type confirmed struct {
	node                     cluster.NodeID
	version                  cluster.Version
	fresh, reachable, locked bool
	has                      rpc.Resources
	health                   health.Condition
}

func (l *nodeList) getAnswer(a *api, s *state.State) (prepared, error) {
	known := a.mapNodeStatus()
	h := a.b.AssessNodes(s)
	seen := make([]confirmed, len(h.Nodes))
	for i, n := range h.Nodes {
		c := known[n.ID]
		seen[i] = confirmed{n.ID, c.Version, c.Fresh, c.Reachable, c.Locked, machineOf(c), n.Condition()}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == s && slices.Equal(l.seen, seen) {
		return l.ready, nil
	}

	list := []wire.Node{}
	for _, n := range s.SortedNodes() {
		list = append(list, nodeObject(s, n, known[n.UUID], h))
	}
	ready, err := prepareAnswer(list)
	if err == nil {
		l.of = s
		l.seen = seen
		l.ready = ready
	}
	return ready, err
}
