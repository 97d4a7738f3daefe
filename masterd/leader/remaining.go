package leader

import (
	"context"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// accessWatch stores what the nodes have reported to this master about remaining access: revoked keys
// that may still work, and their sessions.
type accessWatch struct {
	getState func() *state.State // returns the newest state, and does not block

	mu    sync.Mutex
	nodes map[cluster.NodeID]accessAnswers

	sessionsRead time.Time // when a client last read the SSH connections in the nodes' reports
	polled       time.Time // when pollAccess last ran
	needsReports bool      // whether the list of remaining access depended on the reports at that time

	// proofs has an entry for each job that is verifying a revocation. The entry lists the fingerprints
	// of the revoked keys; see beginProof.
	proofs map[*[]string]bool

	// listReportedAccess extracts the remaining access from a node's report. askNodes rebuilds it from the
	// current state each time it queries nodes.
	listReportedAccess access.ReportedAccessFunc

	sought soughtCache // has its own lock

	commitLock chan struct{} // lock that serializes storeConfirmations
}

// accessAnswers holds the answers about remaining access from one incarnation (installation) of a node.
//
// The master's requests to a node may overlap, so each request gets a sequence number. The fields
// "number", "stored" and "ended" hold such numbers, and "number" is the highest so far. If "ended" is
// greater than "stored", a request has failed since the stored report was fetched, so that report may
// be outdated.
type accessAnswers struct {
	incarnation uint64
	report      *access.Report
	reportError string
	generation  uint64          // generation of the autolock key that the node uses
	erased      cluster.Version // map version at which the node confirmed that it has no candidate keys
	services    access.Services

	logins       access.Judged
	loginsNumber int // number of the request that returned these logins

	missedServices bool // true if the last request for a report on the node's services has failed

	// keyFiles holds the lines in root's authorized keys files that Rolekey did not write. A node's
	// access report lists these lines too, but the master can also fetch them separately. keyFiles
	// keeps the result of the separate call until a newer report covers all the files; see
	// access.Node.KeyFiles.
	keyFiles *rpc.RootKeysReply
	// keyFilesAfter is used to tell whether an access report is newer than the field keyFiles. The
	// master numbers its requests for reports. keyFilesAfter is the highest number in use when the
	// master began to fetch keyFiles. A report with a higher number is therefore newer.
	keyFilesAfter int

	number int             // number of the last request that was started
	stored int             // number of the request that returned the stored report
	ended  int             // number of the last report request that has finished, successfully or not
	asked  time.Time       // when the last request began
	head   cluster.Version // version of the newest map when the last request began
	pause  time.Duration   // delay before the next request, while the master still needs an answer
	busy   int             // number of requests in progress

	reportAsked time.Time      // when the last request for a report began
	revision    accessRevision // what the node had signaled by then
}

func newAccessWatch(getState func() *state.State) *accessWatch {
	return &accessWatch{
		getState:   getState,
		nodes:      map[cluster.NodeID]accessAnswers{},
		proofs:     map[*[]string]bool{},
		commitLock: make(chan struct{}, 1),
	}
}

// getAnswers returns the stored answers of node n. Answers from an earlier incarnation of the node,
// before it was added again, are ignored.
func (w *accessWatch) getAnswers(n *state.Node) accessAnswers {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followIncarnation(n)
	if a := w.nodes[n.UUID]; a.incarnation == n.Incarnation {
		return a
	}
	return accessAnswers{}
}

// updateAnswers applies change to the stored answers of node n under the lock, and returns the result.
// If n is an outdated incarnation of the node, it changes nothing and returns the zero value.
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

// followIncarnation resets the stored answers of n if the node has been added again since it gave these
// answers. If other hardware has replaced the node's machine, the old answers move to the former
// machine's ID. The caller must hold w.mu.
func (w *accessWatch) followIncarnation(n *state.Node) {
	a, ok := w.nodes[n.UUID]
	if !ok || a.incarnation >= n.Incarnation {
		return
	}

	former, isReplaced := state.Installation{Node: n.UUID, Incarnation: a.incarnation}.Locate(w.getState())
	if isReplaced {
		a.busy = 0 // requests in progress will not update the moved entry, so do not count them
		w.nodes[former] = a
	}
	w.nodes[n.UUID] = accessAnswers{incarnation: n.Incarnation}
}

// observeAccess returns a snapshot of everything that this master has collected about remaining access,
// as input for package access.
func (l *Leader) observeAccess() access.Input {
	st := l.cfg.Raft.State()
	in := access.Input{
		State:       st,
		Revocations: st.ListRevocations(),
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
			in.Nodes[m.Node] = access.Node{Erased: a.erased, Report: a.report, KeyFiles: a.keyFiles, Logins: a.logins}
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
		IsFaultless:  c.isFaultless(),
		Report:       a.report,
		KeyFiles:     a.keyFiles,
		ReportError:  a.reportError,
		Generation:   a.generation,
		Erased:       a.erased,
		Services:     a.services,
		Logins:       a.logins,
		MissedReport: a.ended > a.stored,
	}

	out.Services.IsSilent = c.Failures > 0 || a.missedServices

	code, text := c.explainLag(head)
	refusesOrLags := code != "" || (out.Answers && !out.Enforces)
	if refusesOrLags {
		out.Answers, out.Problem = true, text
	}
	if c.isTooOld() {
		return out.MarkTooOld()
	}
	return out
}

// Remaining implements access.Lister.
func (l *Leader) Remaining() remaining.List { return access.ListRemaining(l.observeAccess()) }

// RefreshRemaining implements access.Lister.
func (l *Leader) RefreshRemaining(ctx context.Context) remaining.List {
	l.askForMissingRootKeys(ctx)
	return l.refreshRemaining(ctx, l.observeAccess(), false)
}

// refreshRemaining queries the nodes and returns the updated list of remaining access. It requests a
// new report from every node if the list depends on the reports. isProof is true if a command has
// revoked access and is waiting for the result.
func (l *Leader) refreshRemaining(ctx context.Context, in access.Input, isProof bool) remaining.List {
	l.askAboutAccess(ctx, in, rpc.AccessQuery{Again: in.NeedsReports(), IsProof: isProof})
	l.queryUnrecordedBriefly(ctx)
	l.storeConfirmations(ctx)
	return access.ListRemaining(l.observeAccess())
}

// PreviewRemaining implements access.Lister.
func (l *Leader) PreviewRemaining(ctx context.Context, next *state.State) remaining.List {
	l.askAboutAccess(ctx, l.observeAccess(), rpc.AccessQuery{Again: true})
	return access.ListRemaining(l.observeAccess().AssumeEnforced(next))
}

// DescribeSearch implements access.Lister.
func (l *Leader) DescribeSearch(people []string) finding.List {
	return access.DescribeSearch(l.observeAccess(), people)
}

// NodeReport is the last access report of a node.
type NodeReport struct {
	rpc.AccessReport
	Time  time.Time // when the master requested the report; zero if there is no report
	Error string    // why the last request failed; empty if it succeeded
}

// ListAccessReports returns the last access report of every node, without I/O. As long as it is called
// regularly, the master polls the nodes often, to keep the reports' SSH connections up to date. The caller
// must not modify the reports.
func (l *Leader) ListAccessReports() map[cluster.NodeID]NodeReport {
	l.access.mu.Lock()
	l.access.sessionsRead = l.now()
	l.access.mu.Unlock()

	out := map[cluster.NodeID]NodeReport{}
	for id, n := range l.cfg.Raft.State().Nodes {
		a := l.access.getAnswers(n)
		out[id] = NodeReport{Error: a.reportError}
		if r := a.report; r != nil {
			out[id] = NodeReport{r.AccessReport, r.Time, a.reportError}
		}
	}
	return out
}

// RefreshRemaining implements access.Lister.
func (w worker) RefreshRemaining(ctx context.Context) remaining.List {
	return w.l.RefreshRemaining(ctx)
}

// Remaining implements access.Lister.
func (w worker) Remaining() remaining.List { return w.l.Remaining() }

// PreviewRemaining implements access.Lister.
func (w worker) PreviewRemaining(ctx context.Context, next *state.State) remaining.List {
	return w.l.PreviewRemaining(ctx, next)
}

// RefreshRemaining implements access.Lister.
func (v verifier) RefreshRemaining(ctx context.Context) remaining.List {
	return v.l.RefreshRemaining(ctx)
}

// Remaining implements access.Lister.
func (v verifier) Remaining() remaining.List { return v.l.Remaining() }

// PreviewRemaining implements access.Lister.
func (v verifier) PreviewRemaining(ctx context.Context, next *state.State) remaining.List {
	return v.l.PreviewRemaining(ctx, next)
}

// DescribeSearch implements access.Lister.
func (w worker) DescribeSearch(people []string) finding.List { return w.l.DescribeSearch(people) }

// DescribeSearch implements access.Lister.
func (v verifier) DescribeSearch(people []string) finding.List { return v.l.DescribeSearch(people) }
