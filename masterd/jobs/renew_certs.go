package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Limits for renewing the nodes' certificates.
const (
	certCallTimeout = 5 * time.Second // timeout for one round of calls to the nodes
	certPasses      = 3               // maximum passes over the nodes; new nodes may join during a pass
	certChunk       = 192             // maximum number of certificates in one raft log entry
)

// certRotation replaces the nodes' certificates in phases. Each phase is computed from the replicated
// state and the nodes' answers, so an interrupted renewal is resumed by simply starting it again. See
// masterd/jobs/README.rst.
type certRotation struct {
	*engine.Run
	since        time.Time      // replace certificates issued before this time; if zero, only those that are due
	only         cluster.NodeID // the node to renew; zero means all nodes
	uncancelable bool           // true if the renewal can no longer be canceled
	missed       map[cluster.NodeID]error

	postdated bool // if true, also replace certificates that are not valid yet
	// issued holds the digests of the certificates that this certRotation has issued, to keep them from
	// being replaced again. Comparing dates is not enough: if the renewal's start time came from a
	// clock that was ahead, even new certificates look old.
	issued map[cluster.Digest]bool
}

// renewCertificates replaces the certificates of the node that the renewal specifies, or of all nodes.
func renewCertificates(ctx context.Context, r *engine.Run, left *checkpoint) error {
	g := &certRotation{Run: r, since: left.Renew.Since, only: left.Renew.Node}
	if err := g.runPasses(ctx); err != nil {
		return err
	}
	g.reportResult(left.Renew, "the certificates")
	return nil
}

func (g *certRotation) runPasses(ctx context.Context) error {
	g.missed = map[cluster.NodeID]error{}
	g.issued = map[cluster.Digest]bool{}

	for range certPasses {
		if err := g.runPass(ctx); err != nil {
			return err
		}

		rest := slices.ContainsFunc(g.listNodes(), func(n *state.Node) bool { return len(g.listDueKinds(g.State(), n)) > 0 })
		if rest && g.mustStop() {
			return engine.ErrCanceled
		}
		// Run another pass if an old key is still listed next to a new one. This happens if a node has
		// renewed a certificate by itself during the pass.
		if !rest && !slices.ContainsFunc(g.listNodes(), func(n *state.Node) bool { return len(listPendingCerts(n)) > 0 }) {
			break
		}
	}
	return nil
}

// mustStop reports whether the renewal has been canceled and must not issue any more certificates.
func (g *certRotation) mustStop() bool { return !g.uncancelable && g.IsCanceling() }

// runPass runs each phase of the renewal once: prepare keys, issue certificates, install them, and
// retire the old ones. If the renewal has been canceled, it only finishes switching to the new
// certificates that the map already lists.
func (g *certRotation) runPass(ctx context.Context) error {
	if !g.mustStop() {
		answers := g.prepareKeys(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !g.mustStop() {
			if err := g.issueCerts(ctx, answers); err != nil {
				return err
			}
		}
	}

	used := g.installCerts(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return g.retireCerts(ctx, used)
}

// listNodes returns the nodes to renew, excluding nodes for which this run has already failed.
func (g *certRotation) listNodes() (out []*state.Node) {
	for _, n := range g.State().SortedNodes() {
		if (g.only.IsZero() || n.UUID == g.only) && g.missed[n.UUID] == nil {
			out = append(out, n)
		}
	}
	return out
}

// callNodes calls do for the nodes in parallel, and records their errors in g.missed. Offline nodes are
// recorded as missed without being called.
func (g *certRotation) callNodes(ctx context.Context, nodes []*state.Node, do func(ctx context.Context, n *state.Node) error) {
	ctx, cancel := context.WithTimeout(ctx, certCallTimeout)
	defer cancel()

	errs := task.Map(nodes, task.Unlimited, func(n *state.Node) error {
		if n.Flags.Offline {
			return engine.ErrOffline
		}
		return retryWhileBehind(ctx, func() error { return do(ctx, n) })
	})

	for i, err := range errs {
		if err != nil {
			g.missed[nodes[i].UUID] = err
		}
	}
}

// prepareKeys asks the nodes whose certificates are due to create new keys. It returns their replies,
// which contain the certificate requests.
func (g *certRotation) prepareKeys(ctx context.Context) map[cluster.NodeID]rpc.CertPrepareReply {
	s := g.State()
	var nodes []*state.Node
	for _, n := range g.listNodes() {
		if len(g.listDueKinds(s, n)) > 0 {
			nodes = append(nodes, n)
		}
	}

	var mu sync.Mutex
	answers := map[cluster.NodeID]rpc.CertPrepareReply{}
	g.callNodes(ctx, nodes, func(ctx context.Context, n *state.Node) error {
		if err := ProvedKeys(ctx, g.Master, s, n); err != nil {
			return err
		}

		reply, err := g.Master.CertPrepare(ctx, n.UUID, rpc.CertPrepareRequest{Incarnation: n.Incarnation, Kinds: g.listDueKinds(s, n)})
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			answers[n.UUID] = reply
		}
		return err
	})

	g.reportPhase("prepare", len(answers), nodes)
	return answers
}

// issueCerts issues certificates for the requests in answers, and commits them so that the cluster
// accepts both the old and the new certificates.
func (g *certRotation) issueCerts(ctx context.Context, answers map[cluster.NodeID]rpc.CertPrepareReply) error {
	s := g.State()
	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return err
	}

	i := issuer{s: s, ca: ca, at: chooseIssueTime(g.since, g.Now()), pins: listPins(s)}
	var certs []state.NodeCerts
	for _, n := range g.listNodes() {
		// Check for cancellation before each node. Issuing certificates for a thousand nodes takes half
		// a second, and a revocation may be waiting for this job.
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		reply, ok := answers[n.UUID]
		if !ok {
			continue
		}

		made, err := i.issueAll(n, g.listDueKinds(s, n), reply.Requests)
		if err != nil {
			g.missed[n.UUID] = err
			continue
		}
		certs = append(certs, made...)
	}

	for _, c := range certs {
		g.issued[cluster.DigestOf(c.Cert)] = true
	}
	return g.commitInChunks(ctx, state.NodesCerts{Certs: certs})
}

// commitInChunks commits body in chunks of at most certChunk certificates. This keeps each entry within
// the raft log's size limit, and keeps the roster updates from saturating the master's network link for
// long. body.Stale is committed with the last chunk.
func (g *certRotation) commitInChunks(ctx context.Context, body state.NodesCerts) error {
	// Sort by roster bucket so that each chunk changes few buckets. A node that misses a chunk has to
	// fetch every bucket that the chunk changed.
	slices.SortStableFunc(body.Certs, func(a, b state.NodeCerts) int { return candmap.FindBucket(a.Node) - candmap.FindBucket(b.Node) })
	for ; len(body.Certs) > certChunk; body.Certs = body.Certs[certChunk:] {
		if err := g.commitCerts(ctx, state.NodesCerts{Certs: body.Certs[:certChunk]}); err != nil {
			return err
		}
	}
	if len(body.Certs)+len(body.Stale) == 0 {
		return nil
	}
	return g.commitCerts(ctx, body)
}

func (g *certRotation) commitCerts(ctx context.Context, body state.NodesCerts) error {
	_, err := g.CommitPhase(ctx, state.KindNodesCerts, func(u *state.JobUpdate) any { body.Job = u; return body })
	if errors.Is(err, state.ErrSuperseded) {
		// A concurrent renewal has changed a node's keys. The next pass retries the work.
		return nil
	}
	return err
}

// installCerts tells the nodes to switch to their new certificates, and returns the certificates that
// each node has confirmed. It first waits for the nodes to receive the newest roster, because a node
// that does not know the new certificates would reject its peers.
func (g *certRotation) installCerts(ctx context.Context) map[cluster.NodeID][]rpc.InstalledCert {
	s := g.State()
	var nodes []*state.Node
	for _, n := range g.listNodes() {
		if len(listPendingCerts(n)) > 0 {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return nil
	}

	g.awaitRoster(ctx, s)
	nodes = slices.DeleteFunc(nodes, func(n *state.Node) bool { return g.missed[n.UUID] != nil })

	var mu sync.Mutex
	used := map[cluster.NodeID][]rpc.InstalledCert{}
	g.callNodes(ctx, nodes, func(ctx context.Context, n *state.Node) error {
		req := rpc.CertInstallRequest{Incarnation: n.Incarnation, Certificates: listPendingCerts(n)}
		reply, err := g.Master.CertInstall(ctx, n.UUID, req)
		if err != nil {
			return err
		}

		same := slices.EqualFunc(req.Certificates, reply.Used, func(c rpc.InstalledCert, d cluster.Digest) bool { return cluster.DigestOf(c.Certificate) == d })
		if !same {
			return fmt.Errorf("node %s uses other certificates than it was given", n.Name)
		}

		mu.Lock()
		defer mu.Unlock()
		used[n.UUID] = req.Certificates
		return nil
	})

	g.reportPhase("switch", len(used), nodes)
	return used
}

// awaitRoster waits until all reachable nodes use the newest roster, even the nodes whose certificates
// are not being renewed. If a node does not confirm the roster and has certificates to install, the
// node is added to g.missed. Failures of other nodes are ignored, so that they do not hold up the
// renewal.
func (g *certRotation) awaitRoster(ctx context.Context, s *state.State) {
	every := &certRotation{Run: g.Run, missed: map[cluster.NodeID]error{}}
	every.callNodes(ctx, s.SortedNodes(), func(ctx context.Context, n *state.Node) error {
		if g.missed[n.UUID] != nil {
			return nil
		}

		reply, err := g.Master.CertPrepare(ctx, n.UUID, rpc.CertPrepareRequest{Incarnation: n.Incarnation})
		if err == nil && reply.Roster != s.Roster().Hash() {
			err = cluster.Errorf(cluster.CodeConflict, "it does not use the newest roster yet")
		}
		return err
	})

	for id, err := range every.missed {
		if n := s.Node(id); g.missed[id] == nil && (g.only.IsZero() || id == g.only) && len(listPendingCerts(n)) > 0 {
			g.missed[id] = err
		}
	}
}

// retireCerts removes the old certificates from the map for the nodes that have switched to new ones.
// Nodes whose renewal is incomplete are marked for a later renewal.
func (g *certRotation) retireCerts(ctx context.Context, used map[cluster.NodeID][]rpc.InstalledCert) error {
	s := g.State()
	var body state.NodesCerts
	for _, n := range s.SortedNodes() {
		if !g.only.IsZero() && n.UUID != g.only {
			continue
		}

		retired := 0
		for _, c := range used[n.UUID] {
			if !bytes.Equal(c.Certificate, selectCert(n, c.Kind)) {
				continue // the node has renewed this certificate by itself in the meantime
			}
			if pin, err := findPin(n, c); err == nil {
				body.Certs = append(body.Certs, state.NodeCerts{Node: n.UUID, Kind: c.Kind, Pins: []cluster.Digest{pin}, Was: n.Pins(c.Kind)})
				retired++
			}
		}

		due := g.listDueKinds(s, n)
		mark := chooseRenewBefore(n, due, g.since)
		open := len(due) > 0 || len(listPendingCerts(n)) > retired
		switch {
		case open && n.RenewBefore.Before(mark) && !g.mustStop():
			body.Stale = append(body.Stale, state.StaleNode{Node: n.UUID, Since: mark})
		case !open && !n.RenewBefore.IsZero():
			body.Stale = append(body.Stale, state.StaleNode{Node: n.UUID})
		}
	}

	return g.commitInChunks(ctx, body)
}

// reportPhase adds a line to the job's progress: how many nodes a phase has reached.
func (g *certRotation) reportPhase(phase string, done int, nodes []*state.Node) {
	if len(nodes) == 0 {
		return
	}
	text := fmt.Sprintf("certificates: %s: %d of %d nodes", phase, done, len(nodes))
	for _, n := range nodes {
		if g.missed[n.UUID] != nil {
			text += "; " + string(n.Name) + " unreachable"
		}
	}
	g.Update.Progress = append(g.Update.Progress, safetext.Shorten(text, state.MaxLogText))
}

// reportResult reports each node that still has its old certificates, and logs how many nodes were
// renewed.
func (g *certRotation) reportResult(order *renewal, what string) {
	s := g.State()
	for _, n := range s.SortedNodes() {
		if !order.coversNode(n.UUID) || n.RenewBefore.IsZero() {
			continue
		}

		why := "it has not confirmed them"
		if err := g.missed[n.UUID]; err != nil {
			why = err.Error()
		}
		until := "it answers"
		if n.Flags.Offline {
			until = "it is set online"
		}

		g.Report(finding.Finding{
			Code:     "old-certificates",
			Subjects: finding.AboutNode(n.Name, why),
			Advisory: n.Flags.Offline,
			Text:     fmt.Sprintf("keeps its old certificates until %s, within %d days", until, RenewLimit/(24*time.Hour)),
		})
	}

	order.logRenewed(g.Run, what, countsNodes, s.SortedNodes(), func(n *state.Node) bool {
		// Check the certificates as well as RenewBefore, because a canceled renewal does not set
		// RenewBefore on the nodes that it has missed.
		return n.RenewBefore.IsZero() && len(g.listDueKinds(s, n))+len(listPendingCerts(n)) == 0
	})
}

// listDueKinds returns the kinds of node n's certificates that must be replaced and for which no
// replacement has been issued yet.
func (g *certRotation) listDueKinds(s *state.State, n *state.Node) []string {
	since := n.RenewBefore
	if since.Before(g.since) && (g.only.IsZero() || n.UUID == g.only) {
		since = g.since
	}
	now := g.Now()
	return slices.DeleteFunc(listCertKinds(n), func(kind string) bool {
		der := selectCert(n, kind)
		due := isCertDue(s, n, kind, since, now) || (g.postdated && isPostdated(der, now))
		return !due || g.issued[cluster.DigestOf(der)]
	})
}
