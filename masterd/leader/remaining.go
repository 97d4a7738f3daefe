package leader

import (
	"context"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/accessquery"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// AccessFetcher asks a node for the ways into root's account that the map does not control.
type AccessFetcher interface {
	FetchAccess(ctx context.Context, node cluster.NodeID) (rpc.AccessReport, error)
}

// Jobs and verify find the list by a type assertion, because their interfaces are released.
var (
	_ access.Lister = (*Leader)(nil)
	_ access.Lister = worker{}
	_ access.Lister = verifier{}
)

// accessWatch is what the nodes have told this master about remaining access.
type accessWatch struct {
	mu    sync.Mutex
	nodes map[cluster.NodeID]accessAnswers
	// When somebody last read the list, or the reports. Nobody else needs them to be recent.
	listRead, reportsRead time.Time
	polled                time.Time // when pollAccess last ran

	proofs        map[*[]string]bool   // the keys of each proof in progress
	listSightings access.SightingsFunc // for the state in which nodes were last asked

	derived     state.Revocations // of a state that stores none
	derivedFrom *state.State
	turn        chan struct{} // held while confirmations are committed
}

// accessAnswers are the answers of one incarnation of a node. Requests are numbered because they may
// overlap. Neither stored nor ended exceeds number. If ended exceeds stored, a request has failed since
// the report was fetched, so the report may be outdated.
type accessAnswers struct {
	incarnation uint64
	report      *access.Report
	reportError string
	generation  uint64          // of the lock that the node uses
	erased      cluster.Version // a map under which it had no keys of a candidate
	services    access.Services
	features    int

	keyFiles      *rpc.RootKeysReply // see access.Node.KeyFiles
	keyFilesAfter int                // the value of number when the master asked for keyFiles

	number int             // of the last request that has begun
	stored int             // of the request that report answers
	ended  int             // of the last request for a report that has ended, with or without one
	asked  time.Time       // when the last request began
	head   cluster.Version // the newest map at that time
	pause  time.Duration   // how long the next one waits while something is unsettled
	busy   int             // requests in progress
}

func newAccessWatch() *accessWatch {
	return &accessWatch{
		nodes:  map[cluster.NodeID]accessAnswers{},
		proofs: map[*[]string]bool{},
		turn:   make(chan struct{}, 1),
	}
}

// getAnswers returns the answers of a node. Those of an earlier incarnation do not count.
func (w *accessWatch) getAnswers(n *state.Node) accessAnswers {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followIncarnation(n)
	if a := w.nodes[n.UUID]; a.incarnation == n.Incarnation {
		return a
	}
	return accessAnswers{}
}

// updateAnswers changes the answers of a node, and returns them.
func (w *accessWatch) updateAnswers(n *state.Node, change func(*accessAnswers)) accessAnswers {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followIncarnation(n)
	a := w.nodes[n.UUID]
	if a.incarnation > n.Incarnation {
		return accessAnswers{}
	}

	a.incarnation = n.Incarnation
	change(&a)
	w.nodes[n.UUID] = a
	return a
}

// followIncarnation moves the answers of a node's earlier incarnation to the ID of its former machine.
// forgetRemoved drops them unless that machine was replaced. The caller holds mu.
func (w *accessWatch) followIncarnation(n *state.Node) {
	if a, ok := w.nodes[n.UUID]; ok && a.incarnation < n.Incarnation {
		a.busy = 0 // the requests in progress cannot change these answers any more
		w.nodes[remaining.DeriveMachineID(n.UUID, a.incarnation)] = a
		w.nodes[n.UUID] = accessAnswers{incarnation: n.Incarnation}
	}
}

// listRevocations returns st.ListRevocations, and derives it only once for a state.
func (w *accessWatch) listRevocations(st *state.State) state.Revocations {
	if st.FeatureLevel >= state.LevelVerbatim {
		return st.Revocations
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.derivedFrom != st {
		w.derived = st.ListRevocations()
		w.derivedFrom = st
	}
	return w.derived
}

func (w *accessWatch) noteRead(at *time.Time, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*at = now
}

// observeAccess returns all that this master knows about remaining access.
func (l *Leader) observeAccess() access.Input {
	st := l.cfg.Raft.State()
	in := access.Input{
		State:       st,
		Revocations: l.access.listRevocations(st),
		Nodes:       make(map[cluster.NodeID]access.Node, len(st.Nodes)),
		Now:         l.now(),
	}
	for id, n := range st.Nodes {
		in.Nodes[id] = l.observeNode(n, st.Head().Version)
	}

	in.DemotionHints = l.collectDemotionHints(st)
	in.Clocks = l.FindMargins()
	in.Unrecorded = l.unrecorded.describeRecovery(in)
	in.Rotations = l.Rotations()
	in.RootKeys = l.rootKeys.copyKeys(st)
	in.RootKeyProblems = l.rootKeys.copyProblems()

	l.access.mu.Lock()
	defer l.access.mu.Unlock()

	for _, d := range in.Revocations.Disks {
		if st.Node(d.Node) == nil {
			in.Nodes[d.Node] = access.Node{Erased: l.access.nodes[d.Node].erased}
		}
	}
	for _, m := range in.Revocations.Machines {
		if a, ok := l.access.nodes[m.Node]; ok && st.Node(m.Node) == nil {
			in.Nodes[m.Node] = access.Node{Erased: a.erased, Report: a.report, KeyFiles: a.keyFiles}
		}
	}

	return in
}

func (l *Leader) observeNode(n *state.Node, head cluster.Version) access.Node {
	c := l.push.contacts.getContact(n.UUID)
	a := l.access.getAnswers(n)
	out := access.Node{
		Ack:          c.Ack,
		Heard:        c.At,
		FreshAt:      c.freshAt,
		Silence:      c.silence,
		Enforces:     !c.At.IsZero() && c.enforcesKeys(c.Ack.Version),
		Answers:      !c.At.IsZero() && c.Failures == 0,
		Report:       a.report,
		KeyFiles:     a.keyFiles,
		ReportError:  a.reportError,
		Generation:   a.generation,
		Erased:       a.erased,
		Services:     a.services,
		Features:     a.features,
		MissedReport: a.ended > a.stored,
	}

	code, text := c.explainLag(head)
	refusesOrLags := code != "" || (out.Answers && !out.Enforces)
	if refusesOrLags {
		out.Answers, out.Problem = true, text
	}
	return out
}

// Remaining implements access.Lister. While it is called regularly and keys are revoked, the
// master keeps the reports recent; see pollAccess.
func (l *Leader) Remaining() remaining.List {
	l.access.noteRead(&l.access.listRead, l.now())
	return access.ListRemaining(l.observeAccess())
}

// RefreshRemaining implements access.Lister.
func (l *Leader) RefreshRemaining(ctx context.Context) remaining.List {
	l.askForMissingRootKeys(ctx)
	return l.refreshRemaining(ctx, l.observeAccess(), false)
}

// refreshRemaining asks all nodes if the list depends on their reports, and returns the list.
func (l *Leader) refreshRemaining(ctx context.Context, in access.Input, isProof bool) remaining.List {
	l.askAboutAccess(ctx, in, accessquery.Query{Again: in.NeedsReports(), IsProof: isProof})
	l.queryUnrecordedBriefly(ctx)
	l.storeConfirmations(ctx)
	return access.ListRemaining(l.observeAccess())
}

// PreviewRemaining implements access.Lister.
func (l *Leader) PreviewRemaining(ctx context.Context, next *state.State) remaining.List {
	l.askAboutAccess(ctx, l.observeAccess(), accessquery.Query{Again: true})
	return access.ListRemaining(l.observeAccess().AssumeEnforced(next))
}

// DescribeSearch implements access.Lister.
func (l *Leader) DescribeSearch(people []string) finding.List {
	return access.DescribeSearch(l.observeAccess(), people)
}

// NodeReport is the last access report of a node.
type NodeReport struct {
	rpc.AccessReport
	Time    time.Time // when the master asked for it; zero: there is none
	Partial bool      // the node's release reports neither connections nor denials
	Error   string    // why the last request failed; empty: it did not
}

// ListAccessReports returns the last report of every node, without I/O. While it is called
// regularly, the master keeps the reports recent. The caller must not modify them.
func (l *Leader) ListAccessReports() map[cluster.NodeID]NodeReport {
	l.access.noteRead(&l.access.reportsRead, l.now())
	out := map[cluster.NodeID]NodeReport{}
	for id, n := range l.cfg.Raft.State().Nodes {
		a := l.access.getAnswers(n)
		out[id] = NodeReport{Error: a.reportError}
		if r := a.report; r != nil {
			out[id] = NodeReport{r.AccessReport, r.Time, r.Partial, a.reportError}
		}
	}
	return out
}

// RefreshRemaining implements access.Lister.
func (w worker) RefreshRemaining(ctx context.Context) remaining.List {
	return w.l.RefreshRemaining(ctx)
}

// Remaining implements access.Lister.
func (w worker) Remaining() remaining.List { return access.ListRemaining(w.l.observeAccess()) }

// PreviewRemaining implements access.Lister.
func (w worker) PreviewRemaining(ctx context.Context, next *state.State) remaining.List {
	return w.l.PreviewRemaining(ctx, next)
}

// RefreshRemaining implements access.Lister.
func (v verifier) RefreshRemaining(ctx context.Context) remaining.List {
	return v.l.RefreshRemaining(ctx)
}

// Remaining implements access.Lister.
func (v verifier) Remaining() remaining.List { return worker(v).Remaining() }

// PreviewRemaining implements access.Lister.
func (v verifier) PreviewRemaining(ctx context.Context, next *state.State) remaining.List {
	return v.l.PreviewRemaining(ctx, next)
}

// DescribeSearch implements access.Lister.
func (w worker) DescribeSearch(people []string) finding.List { return w.l.DescribeSearch(people) }

// DescribeSearch implements access.Lister.
func (v verifier) DescribeSearch(people []string) finding.List { return v.l.DescribeSearch(people) }
