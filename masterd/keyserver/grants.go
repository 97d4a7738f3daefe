package keyserver

import (
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Grants returns the calling node's list of grants for its services, together with the secrets and
// files that the node does not have yet.
func (s *Server) Grants(call Call, req rpc.GrantsRequest) (rpc.GrantsReply, error) {
	st, n, err := s.grantee(call)
	if err != nil {
		return rpc.GrantsReply{}, err
	}
	known, err := s.signed.of(st.Grants)
	if err != nil {
		return rpc.GrantsReply{}, err
	}
	list := st.GrantsOf(n.UUID)
	return rpc.GrantsReply{List: *list, Trust: *known.trust, CRLs: known.crls, Values: lacking(st, n, req.Have)}, nil
}

// grantee returns the current state and the calling node, or an error if that node may not receive its
// grants at the moment.
func (s *Server) grantee(call Call) (*state.State, *state.Node, error) {
	if err := s.master.Ready(); err != nil {
		return nil, nil, err
	}

	st := s.master.State()
	n := st.Node(call.Node)
	switch {
	case n == nil:
		return nil, nil, cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", call.Node)
	case st.CannotFinishJoining(n):
		return nil, nil, cluster.Errorf(cluster.CodeConflict, "the join token of node %s was revoked, so the node gets nothing for its services", n.Name).
			WithHint("if you trust the machine, add it again, which replaces its keys: gnt-node add --readd %s", n.Name)
	case n.Flags.Offline:
		return nil, nil, cluster.Errorf(cluster.CodeConflict, "node %s is offline, and gets nothing for its services", n.Name).
			WithHint("if you trust the machine, set it online: gnt-node modify --offline=no %s", n.Name)
	case st.IsUnheard(n.UUID):
		return nil, nil, cluster.Errorf(cluster.CodeUnavailable, "node %s has not told the master yet which map it held before the recovery", n.Name).
			WithHint("the master asks it automatically; the node asks again")
	case !n.HeldGrants.IsZero():
		return nil, nil, cluster.Errorf(cluster.CodeConflict, "since a recovery it is not sure what node %s gets for its services", n.Name).
			WithHint("check it with gnt-cluster grants status; if it is right, run gnt-cluster grants confirm %s", n.Name)
	case st.Grants != nil && !st.Grants.Held.IsZero() && slices.ContainsFunc(st.GrantsOf(n.UUID).Items, certified):
		return nil, nil, cluster.Errorf(cluster.CodeUnavailable, "since a recovery it is not sure which certificates of services were revoked").
			WithHint("the master replaces all authorities for services automatically; the node asks again")
	}
	return st, n, nil
}

func certified(i *grants.Item) bool { return i.Authority() != "" }

// lacking returns the contents of the secrets and files that node n still needs and may receive. The
// parameter have lists the digests of the contents that the node already has.
func lacking(st *state.State, n *state.Node, have []cluster.Digest) []rpc.GrantValue {
	had := map[cluster.Digest]bool{}
	for _, d := range have {
		had[d] = true
	}

	values := []rpc.GrantValue{}
	for _, i := range st.GrantsOf(n.UUID).Items {
		if i.Value.IsZero() || had[i.Value] || st.IsWithheldUntilPromotion(n, i.Name) {
			continue
		}

		had[i.Value] = true
		v := st.Grants.Value(state.ValueSecret, i.Secret)
		if i.File != "" {
			v = st.Grants.Value(state.ValueFile, i.File)
		}
		if content := v.Content.Reveal(); len(content) >= grants.SaltSize {
			values = append(values, rpc.GrantValue{Salt: content[:grants.SaltSize], Value: content[grants.SaltSize:]})
		}
	}
	return values
}

// signed caches the data that is the same for all nodes: the service CAs' certificates and their signed
// revocation lists. After a change, all nodes request this data at the same time.
type signed struct {
	mu    sync.Mutex
	from  *state.Grants
	ready *authorities
}

type authorities struct {
	trust *grants.Trust
	crls  []rpc.GrantCRLs
}

func (s *signed) of(g *state.Grants) (*authorities, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ready != nil && s.from == g {
		return s.ready, nil
	}

	next := &authorities{trust: g.Trust(), crls: []rpc.GrantCRLs{}}
	if g != nil {
		for i := range g.Authorities {
			lists, err := g.Authorities[i].SignLists(time.Time{})
			if err != nil {
				return nil, err
			}
			next.crls = append(next.crls, rpc.GrantCRLs{Lists: lists})
		}
	}

	s.from, s.ready = g, next
	return next, nil
}
