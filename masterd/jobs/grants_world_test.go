package jobs

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// serviceSide is what the services of a machine have. It follows the state when the master
// asks, which is as late as it may be.
type serviceSide struct {
	trust, list cluster.Digest
	roots       []cluster.Digest  // of all authorities
	issuers     []cluster.Digest  // of the certificates in use
	files       []rpc.RootsReport // the roots and the issuer of each grant
	asked       int
	spoil       func(*rpc.GrantsReport) // what is wrong with the answers
	older       bool                    // it does not follow
}

func (w *world) AwaitGrants(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (report rpc.GrantsReport, err error) {
	first := statetest.Name(int(node[7])) // it may have another name meanwhile
	err = w.call(ctx, "services "+string(first), func() error {
		m := w.machines[node]
		if !m.up {
			return errors.New("no route to host")
		}
		m.services.asked++
		if !m.services.older {
			m.services.follow(w.lab.S, node, r.Full || r.WaitMS == 0) // who does not wait asks again
		}
		report = rpc.GrantsReport{Trust: m.services.trust, List: m.services.list, Grants: m.services.report(w.lab.S, node)}
		report.Roots = slices.Clone(m.services.files)
		if m.services.spoil != nil {
			m.services.spoil(&report)
		}
		return nil
	})
	return report, err
}

func (s *serviceSide) follow(now *state.State, node cluster.NodeID, full bool) {
	want := makeGrantsRequest(now, node)
	s.trust, s.list, s.roots = want.Trust, want.List, nil
	for _, a := range now.Grants.Trust().Authorities {
		for _, der := range a.Roots {
			s.roots = append(s.roots, cluster.DigestOf(der))
		}
	}
	if full {
		s.issuers = issuersOf(now, node)
	}

	before := s.files
	s.files = nil
	for _, i := range now.GrantsOf(node).Items {
		files := rpc.RootsReport{Grant: i.Name, Issuer: i.Issuer}
		if at := slices.IndexFunc(before, func(r rpc.RootsReport) bool { return r.Grant == i.Name }); at >= 0 && !full {
			files.Issuer = before[at].Issuer
		}
		for _, name := range i.ListAuthorities() {
			for _, root := range now.Grants.Authority(name).Roots {
				files.Trusted = append(files.Trusted, cluster.DigestOf(root.Cert))
			}
		}
		s.files = append(s.files, files)
	}
}

// report says how the grants of a node are.
func (s *serviceSide) report(now *state.State, node cluster.NodeID) (out []rpc.GrantReport) {
	for _, i := range now.GrantsOf(node).Items {
		out = append(out, rpc.GrantReport{Name: i.Name, Outdated: i.Certificate != nil && !slices.Contains(s.issuers, i.Issuer)})
	}
	return out
}

// issuersOf returns the roots that issue the certificates of a node.
func issuersOf(s *state.State, node cluster.NodeID) (out []cluster.Digest) {
	for _, i := range s.GrantsOf(node).Items {
		if i.Certificate != nil && !slices.Contains(out, i.Issuer) {
			out = append(out, i.Issuer)
		}
	}
	return out
}

// grant describes grants: a certificate for nodes with the tag db, one for candidates, and one
// for all. Every node gets certificates that are valid for an hour.
func (w *world) grant() {
	w.t.Helper()
	cert := func(authority string) *grants.Certificate {
		return &grants.Certificate{Authority: authority, Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
	}
	w.describe(grants.Config{Authorities: []string{"other", "services"}, Grants: []grants.Grant{
		{Name: "all", To: []string{grants.ToAll}, Certificate: cert("other")},
		{Name: "db", To: []string{"tag:db"}, Certificate: cert("services")},
		{Name: "role", To: []string{grants.ToCandidates}, Certificate: cert("services")},
	}})
	w.issue()
	for _, n := range w.State().SortedNodes() {
		w.machines[n.UUID].services.follow(w.State(), n.UUID, true)
	}
	w.serving = true
}

// handshakes fails the test if a service would refuse the certificate of another one. A node
// may have followed the newest map already, or not yet.
func (w *world) handshakes() {
	if !w.serving {
		return
	}
	now := new(serviceSide)
	for from, a := range w.machines {
		if !a.serves(w.lab.S, from) {
			continue
		}
		for to, b := range w.machines {
			if !b.serves(w.lab.S, to) {
				continue
			}
			now.follow(w.lab.S, to, false)
			for _, issuer := range slices.Concat(a.services.issuers, issuersOf(w.lab.S, from)) {
				if !needsRoot(w.lab.S, to, issuer) {
					continue
				}
				if !slices.Contains(b.services.roots, issuer) || !slices.Contains(now.roots, issuer) {
					w.t.Errorf("%s refuses %s after %s", w.lab.S.NameOf(to), w.lab.S.NameOf(from), w.calls[len(w.calls)-1])
				}
			}
		}
	}
}

// needsRoot is false for the roots of an authority that no grant of the node names.
func needsRoot(s *state.State, node cluster.NodeID, root cluster.Digest) bool {
	for _, a := range s.Grants.Authorities {
		if slices.ContainsFunc(a.Roots, func(r state.GrantRoot) bool { return cluster.DigestOf(r.Cert) == root }) {
			return slices.ContainsFunc(s.GrantsOf(node).Items, func(i *grants.Item) bool { return i.Authority() == a.Name })
		}
	}
	return true
}

func (m *machine) serves(s *state.State, id cluster.NodeID) bool {
	n := s.Node(id)
	return m.up && !m.services.older && n != nil && !n.Flags.Offline
}

func (w *world) describe(c grants.Config) {
	w.t.Helper()
	change := state.GrantsChange{Text: "text", Config: c, Was: cluster.DigestOf([]byte(w.State().GrantsText()))}
	for _, name := range c.Authorities {
		change.New = append(change.New, newRootFor(w.t, name, w.Now()))
	}
	w.do(state.KindGrants, change)
}

func newRootFor(t *testing.T, name string, at time.Time) state.NewRoot {
	t.Helper()
	root, err := services.NewRoot(name, "lab.test", at)
	if err != nil {
		t.Fatal(err)
	}
	key, err := root.MarshalKey()
	if err != nil {
		t.Fatal(err)
	}
	return state.NewRoot{Authority: name, Cert: root.Cert.Raw, Key: key}
}

// issue gives every node new certificates, as the keyserver records them.
func (w *world) issue() {
	w.t.Helper()
	for _, n := range w.State().SortedNodes() {
		if list := w.State().GrantsOf(n.UUID); len(list.Items) > 0 {
			w.do(state.KindGrantIssue, state.GrantIssue{Node: n.UUID, Number: n.NextIssue(), Until: w.Now().Add(time.Hour), List: list.Digest()})
		}
	}
}

// asked returns how often each machine was asked for its services since the last time.
func (w *world) asked() (times []int) {
	for i := 1; w.machines[statetest.ID(i)] != nil; i++ {
		times = append(times, w.at(i).services.asked)
		w.at(i).services.asked = 0
	}
	return times
}

func (w *world) Rotator() *rotator.Driver {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.driver
}

// The lists of rotations ask no node, so that the tests count only the calls that wait for services.
func (w *world) Rotations() []grants.Rotation { return rotator.New(w).Rotations() }

func (w *world) RefreshRotations(context.Context) []grants.Rotation { return w.Rotations() }

func (w *world) PreviewRotations(_ context.Context, next *state.State) []grants.Rotation {
	return rotation.MakePlan(rotation.Input{State: next, Now: w.Now()}).Rotations
}
