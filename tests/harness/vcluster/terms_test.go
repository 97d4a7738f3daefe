package vcluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG7LastTerm: for a second, root on one voter claims the highest possible term in each
// message that contains one, and then disappears. The other nodes continue.
func TestG7LastTerm(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		hostile := c.other()
		loot := hostile.Steal()
		hostile.Crash()
		hostile.Host.Start()
		id := []byte(consensus.ServerID(hostile.ID, 1))
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id}
		messages := map[string]any{
			consensus.MessageRequestVote:    &raft.RequestVoteRequest{RPCHeader: header, Term: math.MaxUint64, LeadershipTransfer: true},
			consensus.MessageRequestPreVote: &raft.RequestPreVoteRequest{RPCHeader: header, Term: math.MaxUint64},
			consensus.MessageAppendEntries:  &raft.AppendEntriesRequest{RPCHeader: header, Term: math.MaxUint64},
		}
		for range 20 {
			for name, m := range messages {
				body, err := json.Marshal(map[string]any{"message": m})
				c.must(err)
				for _, to := range c.Up() {
					err := loot.CallWith(context.Background(), to, rpc.Masterd, rpc.MethodRaft, name, json.RawMessage(body), nil)
					c.Refused(name, err, cluster.CodeConflict)
				}
			}
			c.Pass(50 * time.Millisecond)
		}
		hostile.Host.Stop()
		for _, n := range c.Up() {
			c.Await(Limit, func() error { return n.audited(`"act":"term_refused"`) })
		}
		c.Master().Restart() // an election must find an unused term
		v, err := c.Master().View()
		c.must(err)
		if v.Term > consensus.MaxTermJump {
			t.Errorf("the term is %d", v.Term)
		}
		hostile.Start()
	})
}

// audited returns nil if masterd's audit log contains the text.
func (n *Node) audited(text string) error {
	b, err := os.ReadFile(n.at.MasterdAudit())
	if err == nil && !strings.Contains(string(b), text) {
		err = errSilent
	}
	return err
}

// lies replaces the node's masterd by a server with its key. The server gives the same false
// answer to all nodes that ask for its position in raft's log, and refuses other calls.
func (n *Node) lies(answer rpc.SeenReply) (end func()) {
	n.c.t.Helper()
	loot := n.Steal()
	n.Crash()
	n.Host.Start()
	l, err := n.Host.Listen("tcp", netip.AddrPortFrom(n.Addr, cluster.DefaultPorts.Masterd))
	n.c.must(err)
	s := &http.Server{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{*loot.Client}, ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS13},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != rpc.MethodSeen.Path {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			_ = json.NewEncoder(w).Encode(answer)
		}),
		ErrorLog: log.New(io.Discard, "", 0),
	}
	done := make(chan error, 1)
	go func() { done <- s.ServeTLS(l, "", "") }()
	return sync.OnceFunc(func() {
		_ = s.Close()
		<-done
		n.Host.Stop()
	})
}

// TestG7FalseSeen: false claims about others, by a candidate without a vote or with a
// signature without proof, keep no node from serving. Claims of a voter are accepted, and the
// voter is named.
func TestG7FalseSeen(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
		st, err := c.State()
		c.must(err)
		v, err := c.Master().View()
		c.must(err)
		standby := c.Nodes[slices.IndexFunc(c.Nodes, func(n *Node) bool { return !st.Node(n.ID).Voter })]
		end := standby.lies(rpc.SeenReply{Seen: rpc.Seen{Term: v.Term + 1000, Index: 1 << 40, Version: next(st.Head().Version)}})
		for _, n := range c.Up() {
			n.Restart()
			c.Master()
			c.Await(Limit, func() error { return n.serves() })
			for _, err := range n.Exits() {
				t.Errorf("%s: %v", n.Short(), err)
			}
		}
		// The standby stays off, so nobody can replace a voter that takes no entries. A voter
		// without a vote is not believed.
		end()
		c.Settle()

		st, err = c.State()
		c.must(err)
		victim, liar := c.Master(), c.others(1)[0]
		end = liar.lies(rpc.SeenReply{Seen: rpc.Seen{Version: next(next(st.Head().Version))}})
		victim.Restart()
		c.Await(Limit, func() error { return victim.serves() })
		end()
		liar.Start()
		c.Settle()

		victim, liar = c.Master(), c.others(1)[0]
		end = liar.lies(rpc.SeenReply{Seen: rpc.Seen{Term: v.Term + 1000}})
		victim.Restart()
		c.Await(Limit, func() error {
			if err := victim.ready(); !strings.Contains(fmt.Sprint(err), "gnt-cluster evict "+string(liar.Name)) {
				return fmt.Errorf("the victim says: %v", err)
			}
			return nil
		})
		victim.evict(liar, false)
		c.Await(Limit, func() error { return victim.serves() })
		end()
		victim.evict(liar, true)
		liar.Start()
		standby.Start()
	})
}

// serves returns nil if the node's masterd takes part as a candidate.
func (n *Node) serves() error {
	return n.c.Master().Steal().Call(n, rpc.Masterd, rpc.MethodSeen, n.c.Master().ID.String(), nil, nil)
}
