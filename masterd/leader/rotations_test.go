package leader

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// AwaitGrants implements verify.GrantAsker. Nodes have new certificates unless the test says
// something else.
func (w twins) AwaitGrants(_ context.Context, node cluster.NodeID, _ rpc.GrantsSettleRequest) (report rpc.GrantsReport, err error) {
	defer func() {
		if w.r.answers.Add(1) == 3 && w.r.meanwhile != nil {
			w.r.meanwhile()
		}
	}()
	w.keyTwin.mu.Lock()
	defer w.keyTwin.mu.Unlock()
	if slices.Contains(w.r.silent, node) {
		return report, errors.New("no route to host")
	}
	report.List = w.r.l.cfg.Raft.State().Roster().Node(node).Grants
	report.Trust = w.r.l.cfg.Raft.State().Roster().Settings().Grants
	report.Grants = []rpc.GrantReport{{Name: "tls", Outdated: slices.Contains(w.r.outdated, node)}}

	roots := rpc.RootsReport{Grant: "tls"}
	for _, root := range w.r.l.cfg.Raft.State().Grants.Authority("services").Roots {
		roots.Trusted = append(roots.Trusted, cluster.DigestOf(root.Cert))
	}
	if !report.Grants[0].Outdated {
		roots.Issuer = roots.Trusted[0]
	}
	report.Roots = []rpc.RootsReport{roots}
	return report, nil
}

// formerLab has three nodes with certificates, and an authority that was renewed.
func formerLab(t *testing.T) *statetest.Lab {
	lab := labOf(t, 2, 120)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	tls := &grants.Certificate{Authority: "services", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
	lab.Do(state.KindGrants, state.GrantsChange{
		Text: "text", New: rootNamed("first"), Was: cluster.DigestOf(nil),
		Config: grants.Config{Authorities: []string{"services"}, Grants: []grants.Grant{{Name: "tls", To: []string{grants.ToAll}, Certificate: tls, Reload: "tls.service"}}},
	})
	for _, n := range lab.S.SortedNodes() {
		lab.Do(state.KindGrantIssue, state.GrantIssue{Node: n.UUID, Number: 1, Until: lab.Now.Add(time.Hour), List: lab.S.GrantsOf(n.UUID).Digest()})
	}
	lab.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesPrepare, New: rootNamed("second")})
	lab.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesSwitch})
	return lab
}

func rootNamed(text string) []state.NewRoot {
	return []state.NewRoot{{Authority: "services", Cert: []byte(text), Key: cluster.NewSecret([]byte(text))}}
}

func (r *reign) roots() int { return len(r.l.cfg.Raft.State().Grants.Authority("services").Roots) }

// TestG5FormerAuthorityEnds: it goes when no node needs it, and at the latest when
// its last certificate has ended.
func TestG5FormerAuthorityEnds(t *testing.T) {
	for name, c := range map[string]struct {
		silent, outdated []cluster.NodeID
		not, after       time.Duration
	}{
		"all have new certificates":       {nil, nil, 0, time.Minute},
		"a node is silent":                {members(3, 3), nil, 55 * time.Minute, 62 * time.Minute},
		"a node keeps its certificate":    {nil, members(2, 2), 55 * time.Minute, 62 * time.Minute},
		"a node is silent, and one keeps": {members(3, 3), members(2, 2), 55 * time.Minute, 62 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReign(t, formerLab(t))
				r.silent, r.outdated = c.silent, c.outdated
				r.world.up(slices.DeleteFunc(members(1, 3), func(id cluster.NodeID) bool { return slices.Contains(c.silent, id) })...)
				r.lead()
				if time.Sleep(c.not); c.not > 0 && r.roots() != 2 {
					t.Errorf("it is gone after %s", c.not)
				}
				if time.Sleep(c.after - c.not); r.roots() != 1 {
					t.Errorf("it is still trusted after %s", c.after)
				}
			})
		})
	}
}

// TestFormerAuthorityEndsNotTooSoon: while the leader asks who needs the former authority, the
// next renewal begins. The certificates of all nodes are then of another former one.
func TestFormerAuthorityEndsNotTooSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, formerLab(t))
		r.world.up(members(1, 3)...)
		var renewed atomic.Bool
		r.meanwhile = func() {
			for _, c := range []state.AuthoritiesChange{{Step: state.AuthoritiesPrepare, New: rootNamed("third")}, {Step: state.AuthoritiesSwitch}} {
				if _, _, err := r.l.Change(t.Context(), state.KindAuthorities, c, state.Meta{Actor: "test"}); err != nil {
					t.Error(err)
				}
			}
			r.outdated = members(1, 3)
			renewed.Store(true)
		}
		r.lead()
		time.Sleep(30 * time.Second)
		if !renewed.Load() || r.roots() != 3 {
			t.Errorf("renewed %t, and the nodes trust %d certificates of the authority", renewed.Load(), r.roots())
		}
	})
}

// TestG5KnownAuthoritiesAreRenewed without a job, also if another master took the role away.
func TestG5KnownAuthoritiesAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := formerLab(t)
		lab.Promote(2)
		lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		time.Sleep(10 * time.Second)
		a := r.l.cfg.Raft.State().Grants.Authority("services")
		if _, err := a.Issuer(); err != nil || r.roots() != 1 || len(r.submitted())+len(r.l.Rotations()) > 0 {
			t.Errorf("%v, %d roots, jobs %v, rotations %v", err, r.roots(), r.submitted(), r.l.Rotations())
		}
	})
}
