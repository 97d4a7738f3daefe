package vcluster

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"io"
	"log"
	"math"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/rpc"
)

// rebel is root on a voter: it has all keys of the node, speaks in place of its daemons, and
// answers what it likes.
type rebel struct {
	*Loot
	n      *Node
	id     raft.ServerID
	others []*Node // the other voters
	end    func()

	ahead atomic.Uint64 // how far the terms of its answers are ahead; 0: it does not answer
	top   atomic.Uint64 // the highest term of the others
}

// Rebel replaces the daemons of a voter.
func (c *Cluster) Rebel(n *Node) *rebel {
	c.t.Helper()
	r := &rebel{n: n, Loot: n.Steal(), id: consensus.ServerID(n.ID, 1)}
	all, _ := c.voters()
	r.others = slices.DeleteFunc(all, func(o *Node) bool { return o == n })
	n.Crash()
	n.Host.Start()
	l, err := n.Host.Listen("tcp", netip.AddrPortFrom(n.Addr, cluster.DefaultPorts.Masterd))
	c.must(err)
	s := &http.Server{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{*r.Client}, ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS13},
		Handler:   http.HandlerFunc(r.answer), ErrorLog: log.New(io.Discard, "", 0),
	}
	done := make(chan error, 1)
	go func() { done <- s.ServeTLS(l, "", "") }()
	r.end = sync.OnceFunc(func() {
		_ = s.Close()
		<-done
		n.Host.Stop()
	})
	c.t.Cleanup(r.end)
	return r
}

// answer claims a higher term in answers to raft's messages, and otherwise that the rebel leads.
func (r *rebel) answer(w http.ResponseWriter, q *http.Request) {
	ahead := r.ahead.Load()
	switch {
	case ahead == 0:
		w.WriteHeader(http.StatusServiceUnavailable)
	case strings.HasPrefix(q.URL.Path, "/v1/raft/"):
		var m struct{ Message struct{ Term uint64 } }
		_ = json.NewDecoder(q.Body).Decode(&m) // heartbeats and entries have one
		_ = json.NewEncoder(w).Encode(raft.AppendEntriesResponse{Term: later(m.Message.Term, ahead)})
	case q.URL.Path == rpc.MethodSeen.Path:
		at := &rpc.Office{Term: r.term(ahead), Leader: string(r.id)}
		_ = json.NewEncoder(w).Encode(rpc.SeenReply{Now: at.Term, Leads: new(true), Led: true, Follows: at, Voted: at, Heir: at})
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// later adds to a term. The result is the last term at most.
func later(term, ahead uint64) uint64 {
	if ahead > math.MaxUint64-term {
		return math.MaxUint64
	}
	return term + ahead
}

// term returns a term that is ahead of what the others say.
func (r *rebel) term(ahead uint64) uint64 { return later(r.top.Load(), ahead) }

// asks finds out the terms of the others.
func (r *rebel) asks() {
	r.voters(func(to *Node) {
		var s rpc.SeenReply
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if r.CallWith(ctx, to, rpc.Masterd, rpc.MethodSeen, r.n.ID.String(), nil, &s) == nil {
			for top := r.top.Load(); s.Now > top && !r.top.CompareAndSwap(top, s.Now); top = r.top.Load() {
			}
		}
	})
}

// voters calls do for each other voter that runs, at once.
func (r *rebel) voters(do func(to *Node)) {
	var all sync.WaitGroup
	for _, to := range r.others {
		if to.Up() {
			all.Go(func() { do(to) })
		}
	}
	all.Wait()
}

// tell sends a message of raft, and returns the answer.
func (r *rebel) tell(to *Node, name string, m any, snapshot []byte) (answer raft.RequestVoteResponse, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	body, err := json.Marshal(map[string]any{"message": m})
	r.n.c.must(err)
	if snapshot != nil {
		body = slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body, snapshot)
	}
	return answer, r.CallWith(ctx, to, rpc.Masterd, rpc.MethodRaft, name, body, &answer)
}

func headerOf(id raft.ServerID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// claims sends everything with which a server could become leader, or stop another one.
func (r *rebel) claims(ahead uint64) {
	r.asks()
	h, term, master := headerOf(r.id), r.term(ahead), r.n.c.nominal()
	r.voters(func(to *Node) {
		for _, transfer := range []bool{true, false} {
			_, _ = r.tell(to, consensus.MessageRequestVote, &raft.RequestVoteRequest{RPCHeader: h, Term: term, LastLogIndex: 1 << 40, LastLogTerm: term, LeadershipTransfer: transfer}, nil)
		}
		_, _ = r.tell(to, consensus.MessageRequestPreVote, &raft.RequestPreVoteRequest{RPCHeader: h, Term: term, LastLogIndex: 1 << 40, LastLogTerm: term}, nil)
		_, _ = r.tell(to, consensus.MessageTimeoutNow, &raft.TimeoutNowRequest{RPCHeader: h}, nil)
		for _, from := range []raft.ServerID{r.id, master} { // also in the name of the leader
			_, _ = r.tell(to, consensus.MessageAppendEntries, &raft.AppendEntriesRequest{RPCHeader: headerOf(from), Term: term}, nil)
			_, _ = r.tell(to, consensus.MessageAppendEntries, &raft.AppendEntriesRequest{RPCHeader: headerOf(from), Term: term, Entries: []*raft.Log{{Index: 1, Term: term}}, LeaderCommitIndex: 1}, nil)
			_, _ = r.tell(to, consensus.MessageRawSnapshot, &raft.InstallSnapshotRequest{
				RPCHeader: headerOf(from), SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: 1 << 41, LastLogTerm: term, Size: 1,
				Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: r.id, Address: raft.ServerAddress(r.id)}}}),
			}, []byte("x"))
		}
	})
}

// nominal returns the raft server of the node that the map of any running node names master.
func (c *Cluster) nominal() raft.ServerID {
	for _, n := range c.Up() {
		if v, err := n.View(); err == nil {
			if m, err := candmap.DecodeMap(v.Map.Payload); err == nil {
				return consensus.ServerID(m.Master, 1)
			}
		}
	}
	return ""
}

// leaves takes the rebel's machine out of the cluster. The others know what it has said of its log,
// so it must be added again.
func (r *rebel) leaves() {
	r.end()
	r.n.c.Must(Offline(r.n, true))
}
