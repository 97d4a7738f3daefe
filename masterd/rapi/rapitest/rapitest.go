// Package rapitest provides a fake master candidate for tests of the remote API (RAPI) and of the
// commands. It implements rapi.Backend with an in-memory cluster state and no raft. Submitted jobs are
// not run; the test decides what happens to them.
//
// A Backend's methods may be called concurrently, but its fields must be set only while no request is
// in progress.
package rapitest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
)

// Backend implements rapi.Backend.
type Backend struct {
	// OnSubmit is called with the ID and the first operation of each submitted job, so that the test
	// can advance the job. If it is nil, jobs stay queued.
	OnSubmit func(id int64, op map[string]any)

	// SubmitErr, if not nil, makes Submit call OnRefuse and then fail with this error.
	SubmitErr error
	OnRefuse  func()

	// Inspected holds the result of Inspect for each node. A node without an entry appears unreachable.
	Inspected map[cluster.NodeID]rpc.NodeState

	// Found holds the result of RootKeys for each node. A node without an entry appears unreachable.
	Found map[cluster.NodeID]rpc.RootKeysReply

	// Services holds the result of GrantsReport for each node. A node without an entry appears
	// unreachable.
	Services map[cluster.NodeID]rpc.GrantsReport

	Rotations []grants.Rotation // the result of RefreshRotations

	// Logins holds the result of FetchLogins for each node. A node without an entry appears
	// unreachable.
	Logins map[cluster.NodeID]rpc.LoginsReport

	// AuditLog is the file that Audit reads.
	AuditLog string

	// OnSearch, if not nil, is called for each search of the audit logs.
	OnSearch func(nodes []*state.Node, q auditsearch.Query)

	requests sync.Map // maps [actor, request ID] to the ID of the submitted job

	mu        sync.Mutex
	lab       *statetest.Lab
	changed   chan struct{}
	stateErr  error
	readyErr  error
	confirmed []rapi.NodeStatus
}

// New returns a Backend for a cluster with the given number of nodes, at cluster.MinFeatureLevel.
// The Backend acts as node1.lab.test, the cluster's master.
func New(tb statetest.TB, nodes int) *Backend {
	b := &Backend{lab: statetest.New(tb), changed: make(chan struct{})}
	b.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
	for i := 2; i <= nodes; i++ {
		b.lab.Add(i)
	}
	return b
}

// Do applies a command to the cluster state, and fails the test if the command is rejected.
func (b *Backend) Do(kind string, body any) state.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.notify()
	return b.lab.Do(kind, body)
}

// Promote makes node number i a master candidate.
func (b *Backend) Promote(i int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.notify()
	b.lab.Promote(i)
}

// Record returns the record of an unused join token for node number i, with the given node name.
func (b *Backend) Record(i int, name cluster.Name) pki.Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.lab.Record(i)
	r.Name = name
	return r
}

// Confirm sets the node statuses that Nodes returns, as if the nodes had reported them to the master.
func (b *Backend) Confirm(status ...rapi.NodeStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.confirmed = status
}

// Fail sets the errors that the methods State and Ready return. A nil error lets the method succeed.
func (b *Backend) Fail(state, ready error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.notify()
	b.stateErr, b.readyErr = state, ready
}

func (b *Backend) notify() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// Now returns the fake clock's time, which is the time of the last command applied to the state.
func (b *Backend) Now() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lab.Now
}

// State implements rapi.Backend.
func (b *Backend) State() (*state.State, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lab.S, b.stateErr
}

// Watch implements rapi.Backend.
func (b *Backend) Watch() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// Ready implements rapi.Backend.
func (b *Backend) Ready() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.readyErr
}

// CheckIsMaster implements rapi.Backend. It returns the same error as Ready.
func (b *Backend) CheckIsMaster(context.Context) error { return b.Ready() }

// Submit implements rapi.Backend.
func (b *Backend) Submit(_ context.Context, ops []json.RawMessage, summary []string, actor, request string) (int64, error) {
	if b.SubmitErr != nil {
		b.OnRefuse()
		return 0, b.SubmitErr
	}

	res, err := b.try(state.KindJobSubmit, state.JobSubmit{Ops: ops, Summary: summary})
	if err == nil {
		b.requests.Store([2]string{actor, request}, res.JobID)
	}

	if err == nil && b.OnSubmit != nil {
		var op map[string]any
		if err := json.Unmarshal(ops[0], &op); err != nil {
			return 0, err
		}
		b.OnSubmit(res.JobID, op)
	}

	return res.JobID, err
}

// Submitted implements rapi.Backend.
func (b *Backend) Submitted(_ context.Context, actor, request string) (int64, error) {
	id, _ := b.requests.Load([2]string{actor, request})
	found, _ := id.(int64)
	return found, nil
}

func (b *Backend) try(kind string, body any) (state.Result, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.notify()
	return b.lab.Try(kind, body)
}

// Cancel implements rapi.Backend. A queued job is canceled immediately. A job that has started is only
// marked as canceling, and the test must finish it.
func (b *Backend) Cancel(_ context.Context, id int64, _, _ string) error {
	s, err := b.State()
	if err != nil {
		return err
	}
	if err := ops.Cancelable(s, id); err != nil {
		return err
	}

	update := engine.CancelingUpdate(id)
	if s.Jobs[id].Status == state.JobQueued {
		update.Status = state.JobCanceled
	}
	_, err = b.try(state.KindJobUpdate, update)
	return err
}

// DrainQueue implements rapi.Backend.
func (b *Backend) DrainQueue(_ context.Context, drained bool, _, _ string) error {
	_, err := b.try(state.KindClusterChange, state.ClusterChange{QueueDrained: &drained})
	return err
}

// Change implements rapi.Backend.
func (b *Backend) Change(_ context.Context, kind string, body any, _, _ string) error {
	_, err := b.try(kind, body)
	return err
}

// Archive implements rapi.Backend.
func (b *Backend) Archive(_ context.Context, ids []int64, _, _ string) error {
	_, err := b.try(state.KindJobArchive, state.JobArchive{IDs: ids})
	return err
}

// Admit implements rapi.Backend.
func (b *Backend) Admit(_ context.Context, spec rapi.AdmitSpec) (rapi.AdmitResult, error) {
	rec, seed, err := pki.NewRecord(spec.Record(), b.Now())
	if err != nil {
		return rapi.AdmitResult{}, err
	}

	if _, err := b.try(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: rec}); err != nil {
		return rapi.AdmitResult{}, err
	}

	s, err := b.State()
	if err != nil {
		return rapi.AdmitResult{}, err
	}

	token, err := pki.NewToken(pki.TokenFields{
		Cluster: s.Cluster.UUID, Record: rec.ID, Name: rec.Name, MapPin: s.Head().Hash, Seed: seed,
		Candidates: []netip.AddrPort{netip.AddrPortFrom(statetest.Addr(1), 1812)},
	})
	return rapi.AdmitResult{Token: token, Record: rec}, err
}

// RevokeJoinToken implements rapi.Backend.
func (b *Backend) RevokeJoinToken(_ context.Context, id cluster.UUID, _, _ string) error {
	_, err := b.try(state.KindJoinTokenRevoke, state.JoinTokenRevoke{ID: id})
	return err
}

// Failover implements rapi.Backend. The reply reports the requested node as the new master, but the
// master in the state does not change.
func (b *Backend) Failover(_ context.Context, to string, by audit.Caller) (rpc.FailoverReply, error) {
	s, err := b.State()
	if err != nil {
		return rpc.FailoverReply{}, err
	}
	n := rapi.Find(s, to)
	if n == nil || by.Actor == "" || by.RequestID == "" {
		return rpc.FailoverReply{}, cluster.Errorf(cluster.CodeNotFound, "Node '%s' not known", to)
	}
	return rpc.FailoverReply{Master: n.Name, Previous: b.Self(), Version: s.Head().Version}, nil
}

// Audit implements rapi.Backend.
func (b *Backend) Audit(lines int, since time.Time) ([]json.RawMessage, bool, error) {
	return audit.Tail(b.AuditLog, lines, since)
}

// SearchAudit implements rapi.Backend. It calls OnSearch, and finds nothing.
func (b *Backend) SearchAudit(_ context.Context, _ *state.State, nodes []*state.Node, q auditsearch.Query) (wire.AuditEvents, error) {
	if b.OnSearch != nil {
		b.OnSearch(nodes, q)
	}
	return wire.AuditEvents{Events: []wire.AuditLine{}}, nil
}

// ListAuditAccess implements rapi.Backend. It calls OnSearch with a query that starts at day, and finds
// nothing.
func (b *Backend) ListAuditAccess(ctx context.Context, s *state.State, nodes []*state.Node, day time.Time) (wire.AuditAccess, error) {
	_, err := b.SearchAudit(ctx, s, nodes, auditsearch.Query{Since: day})
	return wire.AuditAccess{Nodes: []auditsearch.Access{}}, err
}

// Nodes implements rapi.Backend.
func (b *Backend) Nodes() []rapi.NodeStatus {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.confirmed
}

// Inspect implements rapi.Backend.
func (b *Backend) Inspect(_ context.Context, node cluster.NodeID) (rpc.NodeState, error) {
	s, ok := b.Inspected[node]
	if !ok {
		return s, cluster.Errorf(cluster.CodeUnavailable, "the node does not answer")
	}
	return s, nil
}

// RootKeys implements rapi.Backend.
func (b *Backend) RootKeys(_ context.Context, node cluster.NodeID) (rpc.RootKeysReply, error) {
	r, ok := b.Found[node]
	if !ok {
		return r, cluster.Errorf(cluster.CodeUnavailable, "the node does not answer")
	}
	return r, nil
}

// GrantsReport implements rapi.Backend.
func (b *Backend) GrantsReport(_ context.Context, node cluster.NodeID) (rpc.GrantsReport, error) {
	r, ok := b.Services[node]
	if !ok {
		return r, fmt.Errorf("connect to noded at 10.0.0.9:1811: %w", &net.OpError{Op: "dial", Err: errors.New("connection refused")})
	}
	return r, nil
}

// RefreshRotations implements rapi.Backend.
func (b *Backend) RefreshRotations(context.Context) ([]grants.Rotation, error) {
	return b.Rotations, nil
}

// ReportUnits implements rapi.Backend.
func (b *Backend) ReportUnits(ctx context.Context, node cluster.NodeID, _ string) (rpc.GrantsReport, error) {
	return b.GrantsReport(ctx, node)
}

// Self implements rapi.Backend.
func (b *Backend) Self() cluster.Name { return statetest.Name(1) }

// Serve serves h on the unix socket listener l until the test ends. It accepts connections from root
// and from the user who runs the test.
func Serve(tb testing.TB, l net.Listener, h http.Handler) {
	tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- rpc.ServeLocal(ctx, l, h) }()
	tb.Cleanup(func() {
		cancel()
		if err := <-done; err != nil && !errors.Is(err, net.ErrClosed) {
			tb.Errorf("serve: %v", err)
		}
	})
}

// ServeUnix creates a unix socket at path and serves h on it until the test ends.
func ServeUnix(tb testing.TB, path string, h http.Handler) {
	tb.Helper()
	l, err := paths.ListenUnix(path, 0o600)
	if err != nil {
		tb.Fatal(err)
	}
	Serve(tb, l, h)
}
