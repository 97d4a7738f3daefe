package keyserver

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// issueDelay is how much later than planned the master may date the certificates.
const issueDelay = time.Minute

// Issued says which certificates a node got: the serial number for each grant.
type Issued map[string]grants.Serial

// GrantCerts issues certificates for the services of a member. Names, uses and dates follow
// from the state. The issue is committed before anything is signed, so that every certificate
// can be revoked. Whoever repeats a request gets the same certificates, without another
// commit; then Issued is nil.
func (s *Server) GrantCerts(ctx context.Context, call Call, req rpc.GrantCertsRequest) (rpc.GrantCertsReply, Issued, error) {
	st, n, err := s.grantee(call)
	if err != nil {
		return rpc.GrantCertsReply{}, nil, err
	}

	var o *order
	if err := s.busy(ctx, func() (err error) {
		if o, err = newOrder(n, st.GrantsOf(n.UUID), req); err != nil {
			return err
		}
		return o.checkAnyIssuable(st)
	}); err != nil {
		return rpc.GrantCertsReply{}, nil, err
	}

	repeated := o.answers(n) && o.hasUsableDate(n.Issued, s.now())
	if !repeated {
		if err := s.checkEarlierDate(st, n); err != nil {
			return rpc.GrantCertsReply{}, nil, err
		}
		if err := s.commitIssue(ctx, call, n, o); err != nil {
			return rpc.GrantCertsReply{}, nil, err
		}
	}

	var ders [][]byte
	var issued Issued
	err = s.busy(ctx, func() (err error) {
		ders, issued, err = s.sign(n.UUID, o)
		return err
	})
	if repeated {
		issued = nil
	}
	return rpc.GrantCertsReply{Certificates: ders, Time: candmap.Stamp(s.now())}, issued, err
}

// checkEarlierDate refuses to replace certificates that begin in the future, unless most nodes confirm
// the master's clock. The new ones might have expired for everybody else. Below clocks.Level, nodes may
// not report their time.
func (s *Server) checkEarlierDate(st *state.State, n *state.Node) error {
	isPostdated := n.Issued != nil && n.Issued.Time.Sub(s.now()) > grants.Backdate
	if !isPostdated || st.FeatureLevel < clocks.Level || s.isClockAgreed() {
		return nil
	}
	return cluster.Errorf(cluster.CodeUnavailable, "the last certificates were issued at %s, and the master's clock shows %s, which most nodes do not confirm",
		clocks.FormatTime(n.Issued.Time), clocks.FormatTime(s.now())).
		WithHint("the node asks again automatically; gnt-cluster status compares the clocks")
}

// busy does work that takes the time of a processor. Some of them stay free for raft, whatever
// the nodes ask for.
func (s *Server) busy(ctx context.Context, work func() error) error {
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
	issue := state.GrantIssue{Node: n.UUID, Number: n.NextIssue(), Until: until, Request: o.digest, List: o.listed}
	_, err := s.master.Change(ctx, state.KindGrantIssue, issue, "node "+string(n.Name), call.Request)
	return err
}

// order is a request for certificates that fits what the node gets.
type order struct {
	list              *grants.List
	listed            cluster.Digest // of list
	lines             []orderLine
	digest            cluster.Digest // of the grants and keys
	shortest, longest time.Duration  // lifetimes
}

type orderLine struct {
	item *grants.Item
	key  pki.CSR
}

// newOrder checks a request. It takes only the keys from it.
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

	text, _ := json.Marshal(keys) // plain values marshal
	o.digest = cluster.DigestOf(text)
	return o, nil
}

// checkAnyIssuable refuses an order of which no certificate can be issued, so that nothing is
// committed for it.
func (o *order) checkAnyIssuable(st *state.State) (err error) {
	for _, l := range o.lines {
		if err = checkIssuable(st, o.list, l.item); err == nil {
			break
		}
	}
	return err
}

func checkIssuable(st *state.State, list *grants.List, i *grants.Item) error {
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

// revocable reports whether the newest certificates, which live for so long, end before the state
// forgets that they must be revoked.
func revocable(i *state.Issued, life time.Duration) bool {
	return slices.ContainsFunc(i.Live, func(s state.IssuedSpan) bool { return s.To == i.Number && !i.Time.Add(life).After(s.Until) })
}

var errClock = cluster.Errorf(cluster.CodeUnavailable, "the master's clock has changed while it issued certificates").
	WithHint("the node asks again automatically; check the clock of the master")

func errListChanged(n *state.Node) error {
	return cluster.Errorf(cluster.CodeConflict, "the grants of node %s were changed meanwhile", n.Name).
		WithHint("the node asks again automatically, once it has the newest map")
}

// answers reports whether the node's newest issue was for this very order.
func (o *order) answers(n *state.Node) bool {
	i := n.Issued
	return i != nil && i.Incarnation == n.Incarnation && i.Request == o.digest && i.List == o.listed
}

// hasUsableDate reports whether an issue may be repeated. The same keys get new certificates after half
// of a lifetime, and if the clock was wrong or has jumped during the issue.
func (o *order) hasUsableDate(i *state.Issued, now time.Time) bool {
	return revocable(i, o.longest) && now.Sub(i.Time) < o.shortest/2 && !grants.IsDatedAhead(i.Time, now)
}

// sign signs the certificates of the node's newest issue. It reads the state once more: the
// node may have lost a grant since the commit.
func (s *Server) sign(node cluster.NodeID, o *order) ([][]byte, Issued, error) {
	st := s.master.State()
	n := st.Node(node)
	if n == nil {
		return nil, nil, cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", node)
	}
	if st.GrantsOf(node).Digest() != o.listed || !o.answers(n) {
		return nil, nil, errListChanged(n)
	}
	if !o.hasUsableDate(n.Issued, s.now()) {
		return nil, nil, errClock
	}
	return o.signLines(st, n)
}

// signLines signs what it can. The certificate of a grant that fails is empty, so the node's other
// services get theirs. If all fail, it returns the first error.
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
