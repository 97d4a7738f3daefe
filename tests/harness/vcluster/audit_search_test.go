package vcluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// searchAnswer is the answer to a search of the audit logs, or its refusal.
type searchAnswer struct {
	Events   []audit.Line
	Nodes    []auditsearch.Access
	Findings finding.List

	refusal wire.Error
	err     error // set if no answer arrived
}

// listLogs returns "node daemon" for each log that has an event in the answer.
func (a searchAnswer) listLogs() (logs []string) {
	for _, e := range a.Events {
		node, _, _ := strings.Cut(e.Node, ".")
		logs = append(logs, node+" "+e.Daemon)
	}
	slices.Sort(logs)
	return slices.Compact(logs)
}

// wantMissing checks that the search has succeeded, and has left out exactly the given nodes.
func (a searchAnswer) wantMissing(t *testing.T, nodes ...*Node) {
	t.Helper()
	var want []string
	for _, n := range nodes {
		want = append(want, string(n.Name))
	}
	slices.Sort(want)

	got := slices.Sorted(slices.Values(a.Findings.SelectCode(finding.AuditNotAsked).ListNames(finding.KindNode)))
	if a.err != nil || a.refusal.Code != 0 || !slices.Equal(got, want) || a.Findings.LeavesOpen() != (len(want) > 0) {
		t.Fatalf("got %v, %+v and the findings %+v, want an answer without %v", a.err, a.refusal, a.Findings, want)
	}
}

// startSearch sends a request in the background, as the API user "auditor" if there is one.
func startSearch(ctx context.Context, via *http.Transport, url string) <-chan searchAnswer {
	done := make(chan searchAnswer, 1)
	go func() {
		var a searchAnswer
		defer func() { done <- a }()
		defer via.CloseIdleConnections()

		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		r.SetBasicAuth("auditor", "a long password")
		resp, err := via.RoundTrip(r)
		if a.err = err; err != nil {
			return
		}
		defer resp.Body.Close()

		text, err := io.ReadAll(resp.Body)
		switch {
		case err != nil:
			a.err = err
		case resp.StatusCode == http.StatusOK:
			a.err = json.Unmarshal(text, &a)
		default:
			a.err = json.Unmarshal(text, &a.refusal)
		}
	}()
	return done
}

// searchLogs starts a search over masterd's socket. path follows /2/audit/.
func (n *Node) searchLogs(ctx context.Context, path string) <-chan searchAnswer {
	via := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dialMasterd(ctx) }}
	return startSearch(ctx, via, "http://masterd/2/audit/"+path)
}

// blockSearches makes the node's searches ignore their context and hang, as on a dead disk. began receives
// a value when a search hangs.
func (n *Node) blockSearches() (began <-chan struct{}, free func()) {
	blocked, released := make(chan struct{}, 1), make(chan struct{})
	n.onSearch.Store(new(func() {
		blocked <- struct{}{}
		<-released
	}))

	free = sync.OnceFunc(func() {
		n.onSearch.Store(nil)
		close(released)
	})
	n.c.t.Cleanup(free)
	return blocked, free
}

func TestAuditSearchReadsAllLogs(t *testing.T) {
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		master, demoted := c.Master(), c.other()
		if a := <-demoted.searchLogs(t.Context(), "events"); a.refusal.Reason != cluster.CodeNotMaster {
			t.Errorf("another candidate: got %+v, want not_master", a)
		}

		c.Must(Candidate(demoted, false))
		start := demoted.StopMasterd()
		defer start()

		a := <-master.searchLogs(t.Context(), "events")
		a.wantMissing(t)
		for _, want := range []string{"node1 noded", "node2 noded", "node3 noded", "node4 noded", master.Short() + " masterd", demoted.Short() + " masterd"} {
			if !slices.Contains(a.listLogs(), want) {
				t.Errorf("got events of %v, want some of %s", a.listLogs(), want)
			}
		}
		if !slices.IsSortedFunc(a.Events, func(a, b audit.Line) int { return a.Time.Compare(b.Time) }) {
			t.Error("the events are not sorted by time")
		}

		a = <-master.searchLogs(t.Context(), "events?node=node4&event=cluster_join")
		if len(a.Events) != 1 || a.Events[0].Node != string(c.Node(4).Name) {
			t.Errorf("got %+v, want the join of node4", a)
		}

		a = <-master.searchLogs(t.Context(), "access?on="+time.Now().UTC().Format(time.DateOnly))
		a.wantMissing(t)
		isDemoted := func(h auditsearch.Holder) bool { return h.Name == string(demoted.Name) }
		if len(a.Nodes) != 4 || a.Nodes[3].Node != c.Node(4).Name || !slices.ContainsFunc(a.Nodes[3].Holders, isDemoted) {
			t.Errorf("got %+v, want four nodes, and %s as a holder on the last", a.Nodes, demoted.Name)
		}
	})
}

func TestAuditSearchOfLockedOfflineAndDeadNodes(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 7, Options{}, func(t *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		locked := c.other()
		locked.Reboot()
		c.Await(Limit, locked.locked)

		offline, stopped, cutOff, gone := c.Node(4), c.Node(5), c.Node(6), c.Node(7)
		c.Must(Offline(offline, true))
		c.Must(Offline(gone, true))
		c.Pass(time.Minute)
		stopped.Crash()
		c.Partition(cutOff, gone)

		began := c.Now()
		a := <-c.Master().searchLogs(t.Context(), "events")
		a.wantMissing(t, stopped, cutOff, gone)
		if took := c.Now() - began; took > 6*time.Second {
			t.Errorf("the search took %s, want one timeout for all dead nodes", took)
		}
		for _, want := range []string{locked.Short() + " masterd", offline.Short() + " noded"} {
			if !slices.Contains(a.listLogs(), want) {
				t.Errorf("got events of %v, want some of %s", a.listLogs(), want)
			}
		}

		c.Heal()
		stopped.Start()
		c.must(locked.Unlock(alice))
		c.Must(Offline(offline, false))
		c.Must(Offline(gone, false))
	})
}

// The search hangs on a node whose connections from the master are then revoked.
func TestHungAuditSearchDelaysNoRevocation(t *testing.T) {
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		old, next, hung := c.Master(), c.other(), c.Node(4)
		began, free := hung.blockSearches()
		defer free()
		first := old.searchLogs(t.Context(), "events")
		<-began

		start := c.Now()
		_, err := old.Masterd().Failover(t.Context(), string(next.Name), audit.Caller{Actor: "test", RequestID: rpc.NewRequestID()})
		c.must(err)
		job := c.Must(Candidate(old, false))
		if took := c.Now() - start; took >= rpc.DefaultLimits.Drain || job.Findings.LeavesOpen() {
			t.Errorf("the failover and the demotion took %s, with %+v", took, job.Findings)
		}
		if a := <-first; a.refusal.Code == 0 {
			t.Errorf("the former master: got %+v, want a refusal", a)
		}

		a := <-next.searchLogs(t.Context(), "events")
		a.wantMissing(t, hung)
		if f := a.Findings[0]; !strings.Contains(f.Text, "busy") {
			t.Errorf("got %+v, want the node called busy", f)
		}

		free()
		(<-next.searchLogs(t.Context(), "events")).wantMissing(t)
	})
}

func TestAuditSearchesTakeTurns(t *testing.T) {
	Run(t, 2, Options{}, func(t *testing.T, c *Cluster) {
		master := c.Master()
		began, free := c.Node(2).blockSearches()
		defer free()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		first := master.searchLogs(ctx, "events")
		<-began

		if a := <-master.searchLogs(t.Context(), "events?node=node1"); a.refusal.Reason != cluster.CodeBusy {
			t.Errorf("during another search: got %+v, want busy", a)
		}

		waiting := master.searchLogs(t.Context(), "events?node=node1")
		c.Pass(time.Second)
		cancel()
		<-first
		(<-waiting).wantMissing(t)
	})
}

func TestLongAuditSearchOverHTTPS(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Lease: time.Minute}, func(t *testing.T, c *Cluster) {
		hash, err := rapiusers.HashPassword([]byte("a long password"))
		c.must(err)
		c.decide(state.KindRAPIUser, state.RAPIUserChange{Name: "auditor", Permission: cluster.PermissionAdmin, Hash: hash})
		api := netip.AddrPortFrom(c.Master().Addr, cluster.DefaultPorts.RAPI)

		for _, useHTTP2 := range []bool{false, true} {
			began, free := c.Node(2).blockSearches()
			answer := startSearch(t.Context(), &http.Transport{
				DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return c.Node(2).Host.Dial(ctx, api) },
				TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
				ForceAttemptHTTP2: useHTTP2,
			}, fmt.Sprintf("https://%s/2/audit/events", api))
			<-began

			c.Pass(4 * time.Minute)
			free()
			(<-answer).wantMissing(t)
		}

		began, free := c.Node(2).blockSearches()
		defer free()
		answer := c.Master().searchLogs(t.Context(), "events")
		<-began
		(<-answer).wantMissing(t, c.Node(2)) // after the timeout of the call
	})
}
