package keyserver

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// issueDelay is a margin that is added to the recorded expiry of service certificates, because the
// commit may give them a slightly later issue time than planned.
const issueDelay = time.Minute

// Issued maps each grant's name to the serial number of the certificate that was issued for it.
type Issued map[string]grants.Serial

// GrantCerts issues certificates for the calling node's services. Their names, key usages and validity
// come from the cluster state. The issuance is committed before anything is signed, so that every
// certificate can be revoked. A repeated request gets the same certificates without another commit.
//
// The returned Issued has the certificates that the caller has to log. It is nil for a repeated request, and
// from feature level state.LevelHistory on, where every candidate logs them with the command.
func (s *Server) GrantCerts(ctx context.Context, call Call, req rpc.GrantCertsRequest) (rpc.GrantCertsReply, Issued, error) {
	st, n, err := s.grantee(call)
	if err != nil {
		return rpc.GrantCertsReply{}, nil, err
	}

	var o *order
	if err := s.runLimited(ctx, func() (err error) {
		if o, err = newOrder(n, st.GrantsOf(n.UUID), req); err != nil {
			return err
		}
		return o.checkAnyIssuable(st)
	}); err != nil {
		return rpc.GrantCertsReply{}, nil, err
	}

	repeated := o.matchesLastIssue(n) && o.hasUsableDate(n.Issued, s.now())
	if !repeated {
		if err := s.checkEarlierDate(n); err != nil {
			return rpc.GrantCertsReply{}, nil, err
		}
		if st.FeatureLevel >= state.LevelHistory {
			o.logged = o.listIssuable(st)
		}
		if err := s.commitIssue(ctx, call, n, o); err != nil {
			return rpc.GrantCertsReply{}, nil, err
		}
	}

	var ders [][]byte
	var issued Issued
	err = s.runLimited(ctx, func() (err error) {
		ders, issued, err = s.sign(n.UUID, o)
		return err
	})
	if repeated || len(o.logged) > 0 {
		issued = nil
	}
	return rpc.GrantCertsReply{Certificates: ders, Time: candmap.Stamp(s.now())}, issued, err
}

// checkEarlierDate refuses to replace node n's service certificates if they are dated in the future,
// unless most nodes agree with the master's clock. If that clock is behind, the new certificates could
// already be expired for everybody else.
func (s *Server) checkEarlierDate(n *state.Node) error {
	isPostdated := n.Issued != nil && n.Issued.Time.Sub(s.now()) > grants.Backdate
	if !isPostdated || s.master.IsClockAgreed() {
		return nil
	}
	return cluster.Errorf(cluster.CodeUnavailable, "the last certificates were issued at %s, and the master's clock shows %s, which most nodes do not confirm",
		clocks.FormatTime(n.Issued.Time), clocks.FormatTime(s.now())).
		WithHint("the node asks again automatically; gnt-cluster status compares the clocks")
}

// runLimited runs CPU-intensive work under a concurrency limit. This keeps some CPUs free for raft, however
// many requests the nodes send.
func (s *Server) runLimited(ctx context.Context, work func() error) error {
	select {
	case s.signing <- struct{}{}:
		defer func() { <-s.signing }()
		return work()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s *Server) commitIssue(ctx context.Context, call Call, n *state.Node, o *order) error {
	now := candmap.Stamp(s.now())
	until := now.Add(o.longest + issueDelay)
	if err := o.mayIssue(n, until, now); err != nil {
		return err
	}
	issue := state.GrantIssue{Node: n.UUID, Number: n.NextIssue(), Until: until, Request: o.digest, List: o.listed, Grants: o.logged}
	_, err := s.master.Change(ctx, state.KindGrantIssue, issue, "node "+string(n.Name), call.Request)
	return err
}

// order is a request for service certificates that has been validated against the node's grants.
type order struct {
	list              *grants.List
	listed            cluster.Digest // digest of the node's list of grants
	lines             []orderLine
	digest            cluster.Digest // digest of the requested grant names and public keys
	shortest, longest time.Duration  // shortest and longest lifetime of the requested certificates
	logged            []string       // the grants that the command names; see state.GrantIssue.Grants
}

type orderLine struct {
	item *grants.Item
	key  pki.CSR
}

// newOrder validates req against list, the grants of node n. Only the public keys in the request's CSRs
// are used for the certificates.
func newOrder(n *state.Node, list *grants.List, req rpc.GrantCertsRequest) (*order, error) {
	o := &order{list: list, listed: list.Digest()}
	switch {
	case req.List != o.listed:
		return nil, errListChanged(n)
	case len(req.Requests) == 0 || len(req.Requests) > len(list.Items):
		return nil, cluster.Errorf(cluster.CodeBadFormat, "%d certificates requested, and the node has %d grants", len(req.Requests), len(list.Items))
	}

	seen := map[string]bool{}
	keys := []any{}
	for _, r := range req.Requests {
		i := list.Item(r.Grant)
		if i == nil || i.Certificate == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "node %s gets no certificate for a grant %.80q", n.Name, r.Grant)
		}
		if seen[r.Grant] {
			return nil, cluster.Errorf(cluster.CodeBadFormat, "grant %s is requested twice", r.Grant)
		}

		csr, err := pki.ParseCSR(r.CSR)
		if err != nil {
			return nil, err
		}

		seen[r.Grant] = true
		keys = append(keys, r.Grant, csr.Pin)
		o.add(orderLine{i, csr})
	}

	text, _ := json.Marshal(keys) // marshaling strings and digests cannot fail
	o.digest = cluster.DigestOf(text)
	return o, nil
}

// checkAnyIssuable returns an error if none of the requested certificates can be issued, so that such a
// request causes no commit.
func (o *order) checkAnyIssuable(st *state.State) (err error) {
	for _, l := range o.lines {
		if err = checkIssuable(st, o.list, l.item); err == nil {
			break
		}
	}
	return err
}

// listIssuable returns the names of the requested grants whose certificates can be issued.
func (o *order) listIssuable(st *state.State) (names []string) {
	for _, l := range o.lines {
		if checkIssuable(st, o.list, l.item) == nil {
			names = append(names, l.item.Name)
		}
	}
	return names
}

func checkIssuable(st *state.State, list *grants.List, i *grants.Item) error {
	if n := st.Node(list.Node); st.IsWithheldUntilPromotion(n, i.Name) {
		return cluster.Errorf(cluster.CodeConflict, "grant %s is withheld since the recovery, until node %s is promoted", i.Name, n.Name).
			WithHint("on the master: gnt-cluster status")
	}
	if err := st.CheckIssuable(list, i); err != nil {
		return cluster.Errorf(cluster.CodeConflict, "%v", err).WithHint("on the master: gnt-cluster grants edit")
	}
	return nil
}

func (o *order) add(l orderLine) {
	life := l.item.Certificate.Lifetime()
	if len(o.lines) == 0 || life < o.shortest {
		o.shortest = life
	}
	o.longest = max(o.longest, life)
	o.lines = append(o.lines, l)
}

// revocable reports whether a node's newest certificates can be revoked throughout the given lifetime.
// Revoking them requires the state's record of their issuance, so that record must last at least as
// long as the certificates.
func revocable(i *state.Issued, life time.Duration) bool {
	return slices.ContainsFunc(i.Live, func(s state.IssuedSpan) bool { return s.To == i.Number && !i.Time.Add(life).After(s.Until) })
}

var errClock = cluster.Errorf(cluster.CodeUnavailable, "the master's clock has changed while it issued certificates").
	WithHint("the node asks again automatically; check the clock of the master")

func errListChanged(n *state.Node) error {
	return cluster.Errorf(cluster.CodeConflict, "the grants of node %s were changed meanwhile", n.Name).
		WithHint("the node asks again automatically, once it has the newest map")
}

// matchesLastIssue reports whether node n's most recent certificates were issued for exactly this request.
func (o *order) matchesLastIssue(n *state.Node) bool {
	i := n.Issued
	return i != nil && i.Incarnation == n.Incarnation && i.Request == o.digest && i.List == o.listed
}

// hasUsableDate reports whether the certificates recorded in i can be reused for a repeated request
// with the same keys. They can be reused until half of the shortest certificate lifetime has passed.
// The result is false if the clock was wrong or jumped when they were issued.
func (o *order) hasUsableDate(i *state.Issued, now time.Time) bool {
	return revocable(i, o.longest) && now.Sub(i.Time) < o.shortest/2 && !grants.IsDatedAhead(i.Time, now)
}

// sign signs the certificates for the node's most recently committed issuance. It reads the state
// again, because the node may have lost a grant since the commit.
func (s *Server) sign(node cluster.NodeID, o *order) ([][]byte, Issued, error) {
	st := s.master.State()
	n := st.Node(node)
	if n == nil {
		return nil, nil, cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", node)
	}
	if st.GrantsOf(node).Digest() != o.listed || !o.matchesLastIssue(n) {
		return nil, nil, errListChanged(n)
	}
	if !o.hasUsableDate(n.Issued, s.now()) {
		return nil, nil, errClock
	}
	return o.signLines(st, n)
}

// signLines signs each requested certificate. If one fails, its entry is left empty, so that the node's
// other services still get their certificates. If all fail, it returns the first error.
func (o *order) signLines(st *state.State, n *state.Node) ([][]byte, Issued, error) {
	roots := map[string]*services.Root{}
	issued := Issued{}
	ders := make([][]byte, len(o.lines))
	var failed error
	for at, l := range o.lines {
		failed = cmp.Or(failed, task.Contain(func() (err error) {
			if err := checkIssuable(st, o.list, l.item); err != nil {
				return err
			}

			name := l.item.Certificate.Authority
			if roots[name] == nil {
				if roots[name], err = st.Grants.Authority(name).Issuer(); err != nil {
					return err
				}
			}

			q := services.RequestFor(o.list, l.item)
			q.Serial = grants.SerialOf(n.UUID, n.Incarnation, n.Issued.Number, l.item.Name)
			q.PublicKey = l.key.PublicKey
			if ders[at], err = roots[name].Issue(q, n.Issued.Time); err == nil {
				issued[l.item.Name] = q.Serial
			}
			return err
		}))
	}

	if len(issued) == 0 {
		return nil, nil, failed
	}
	return ders, issued, nil
}
