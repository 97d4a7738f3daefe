package vcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// answer is an answer on masterd's socket.
type answer struct {
	status int
	age    string // the age in the answer; "": the answer is confirmed
	text   string
}

// read makes a request on masterd's socket, as the commands do.
func (n *Node) read(path string, marked bool) answer {
	n.c.t.Helper()
	r, err := http.NewRequestWithContext(n.c.t.Context(), http.MethodGet, "http://masterd"+path, nil)
	n.c.must(err)
	if marked {
		r.Header.Set(wire.UnconfirmedHeader, "1")
	}
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dialMasterd(ctx) }}
	defer t.CloseIdleConnections()
	a, err := t.RoundTrip(r)
	n.c.must(err)
	text, err := io.ReadAll(a.Body)
	n.c.must(errors.Join(err, a.Body.Close()))
	return answer{a.StatusCode, a.Header.Get(wire.UnconfirmedHeader), string(text)}
}

// TestG4NoAnswerFromOldState: a candidate is restarted while it is cut off. It does not know
// which nodes were removed meanwhile, and has forgotten which entries were committed. It
// serves no other node, and tells root how old the answer is.
func TestG4NoAnswerFromOldState(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		jane := state.RAPIAdminChange{Name: "jane", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("jane")), NotAfter: time.Now().Add(time.Hour)}
		knows := func(n *Node) (bool, error) {
			d := n.Masterd()
			if d == nil {
				return false, errors.New("masterd does not run yet")
			}
			st, err := d.State()
			return err == nil && st.RAPI.Admin(jane.Digest) != nil, err
		}
		cut := c.other()
		for _, change := range []state.RAPIAdminChange{jane, {Name: "jane"}} {
			c.must(c.Master().Masterd().Change(t.Context(), state.KindRAPIAdmin, change, "test", rpc.NewRequestID()))
			c.Await(Limit, func() error {
				if there, err := knows(cut); err != nil || there != !change.Digest.IsZero() {
					return fmt.Errorf("the other candidate knows her: %v, %w", there, err)
				}
				return nil
			})
		}
		c.Partition(cut)
		cut.Restart()
		for end := c.Now() + 20*time.Second; c.Now() < end; c.Pass(100 * time.Millisecond) {
			if there, err := knows(cut); err == nil {
				t.Fatalf("it answers while it is cut off; jane is back: %v", there)
			}
		}
		_, err := knows(cut)
		c.Refused("an answer from the last snapshot", err, cluster.CodeNoQuorum)
		c.Refused("a change there", cut.ready(), cluster.CodeNoQuorum)
		if a := cut.read("/2/nodes", false); a.status != http.StatusServiceUnavailable {
			t.Errorf("the socket answers %+v", a)
		}
		if a := cut.read("/2/nodes", true); a.status != http.StatusOK || a.age == "" {
			t.Errorf("root is answered %+v", a)
		}
		c.Heal()
		c.Await(Limit, func() error { _, err := knows(cut); return err })
		if a := cut.read("/2/nodes", true); a.status != http.StatusOK || a.age != "" {
			t.Errorf("after that root is answered %+v", a)
		}
	})
}

// TestCutOffMasterKnowsThat: a master that has lost the others reports that after the time of
// an election, and still shows root its old data.
func TestCutOffMasterKnowsThat(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		old := c.Master()
		c.Partition(old)
		c.Pass(20 * time.Second)
		_, err := old.Masterd().State()
		c.Refused("an answer of a former master", err, cluster.CodeNoQuorum)
		if a := old.read("/2/nodes", true); a.status != http.StatusOK || a.age == "" {
			t.Errorf("root is answered %+v", a)
		}
		c.Heal()
		c.Settle()
	})
}
