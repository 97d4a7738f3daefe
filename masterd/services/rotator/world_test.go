package rotator

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const worldSize = 6

// authorities are also the names of the grants: each has one, for all nodes.
var authorities = []string{"a", "b"}

// files is what a service has on the disk, or has loaded.
type files struct {
	roots  []cluster.Digest
	issuer cluster.Digest
}

func (f files) equals(o files) bool { return f.issuer == o.issuer && slices.Equal(f.roots, o.roots) }

// machine is a node with its services.
type machine struct {
	trust, list  cluster.Digest
	disk, loaded map[string]files
	silent       bool
	isTooOld     bool
	exempt       bool // it has lost its role or is offline, so it may be cut off
}

// world is a master with a state, and the machines.
type world struct {
	tb       statetest.TB
	lab      *statetest.Lab
	machines map[cluster.NodeID]*machine
	replicas []cluster.NodeID // former candidates that raft has not removed
	driver   *Driver
}

// newWorld has five candidates. The service of authority a is reloaded; unit is that of b.
func newWorld(tb statetest.TB, level int, unit string) *world {
	w := &world{tb: tb, lab: statetest.New(tb), machines: map[cluster.NodeID]*machine{}}
	for i := 2; i <= worldSize; i++ {
		if w.lab.Add(i); i < worldSize {
			w.lab.Promote(i)
		}
	}
	w.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	config := grants.Config{Authorities: authorities}
	for i, name := range authorities {
		cert := &grants.Certificate{Authority: name, Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
		config.Grants = append(config.Grants, grants.Grant{Name: name, To: []string{grants.ToAll}, Certificate: cert, Reload: []string{"a.service", unit}[i]})
	}
	first, err := makeCommand(&rotation.Input{State: w.lab.S, Now: w.lab.Now}, rotation.Change{Fresh: authorities})
	w.must(err)
	w.lab.Do(state.KindGrants, state.GrantsChange{Text: "text", Config: config, New: first.New, Was: cluster.DigestOf(nil)})
	for id := range w.lab.S.Nodes {
		w.machines[id] = &machine{disk: map[string]files{}, loaded: map[string]files{}}
		w.followAll(id)
	}
	w.driver = New(w)
	return w
}

func (w *world) must(err error) {
	if err != nil {
		w.tb.Fatalf("%v", err)
	}
}

func (w *world) State() *state.State { return w.lab.S }

func (w *world) Now() time.Time { return w.lab.Now }

func (w *world) Voting(context.Context) roles.View {
	v := roles.View{Leader: w.lab.S.Master, RaftVoters: w.lab.S.Voters(), RaftNonvoters: w.replicas}
	for _, n := range w.lab.S.Candidates() {
		v.Candidates = append(v.Candidates, n.UUID)
	}
	return v
}

func (w *world) AwaitGrants(_ context.Context, id cluster.NodeID, _ rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	m := w.machines[id]
	if m.isTooOld {
		return rpc.GrantsReport{}, cluster.Errorf(cluster.CodeTooOld, "its noded is too old")
	}
	if m.silent {
		return rpc.GrantsReport{}, errors.New("no route to host")
	}
	r := rpc.GrantsReport{Trust: m.trust, List: m.list}
	for _, i := range w.lab.S.GrantsOf(id).Items {
		disk := m.disk[i.Name]
		r.Grants = append(r.Grants, rpc.GrantReport{Name: i.Name, Outdated: disk.issuer != disk.roots[0]})
		if i.Reload != "" && !disk.equals(m.loaded[i.Name]) {
			r.Units = append(r.Units, rpc.UnitReport{Unit: i.Reload, Problem: "it is due", Pending: true})
		}
		r.Roots = append(r.Roots, rpc.RootsReport{Grant: i.Name, Trusted: disk.roots, Issuer: disk.issuer})
	}
	return r, nil
}

func listRoots(a *state.GrantAuthority) (roots []cluster.Digest) {
	for _, r := range a.Roots {
		roots = append(roots, cluster.DigestOf(r.Cert))
	}
	return roots
}

// writeFiles gives a node the newest roots, and perhaps its certificates.
func (w *world) writeFiles(id cluster.NodeID, certificates bool) {
	m, s := w.machines[id], w.lab.S
	m.trust, m.list = s.Roster().Settings().Grants, s.Roster().Node(id).Grants
	for _, name := range authorities {
		next := files{listRoots(s.Grants.Authority(name)), m.disk[name].issuer}
		if certificates {
			next.issuer = next.roots[0]
		}
		m.disk[name] = next
	}
}

func (w *world) followAll(id cluster.NodeID) {
	w.writeFiles(id, true)
	for _, name := range authorities {
		w.machines[id].loaded[name] = w.machines[id].disk[name]
	}
}

// commit applies a step. Root is honest: it has restarted the services without a unit.
func (w *world) commit(_ context.Context, _ rotation.Change, command state.AuthoritiesChange) error {
	if len(command.New) > 0 && len(w.replicas) > 0 {
		w.tb.Fatalf("a former candidate learns a new key")
	}
	for _, m := range w.machines {
		if w.lab.S.Grants.Config.Grant("b").Reload == "" {
			m.loaded["b"] = m.disk["b"]
		}
	}
	w.lab.Do(state.KindAuthorities, command)
	return nil
}

// advance lets the master take a step, and returns its plan. With step, root orders one.
func (w *world) advance(step bool) rotation.Plan {
	order := rotation.Order{Steps: map[string]cluster.Digest{}}
	for _, name := range authorities {
		if step {
			order.Steps[name] = w.lab.S.Grants.Authority(name).DigestStage()
		}
	}
	p, err := w.driver.Advance(context.Background(), order, w.commit)
	w.must(err)
	return p
}

func (w *world) demote(id cluster.NodeID) {
	w.lab.Do(state.KindNodeChange, state.NodeChange{Node: id, Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	w.machines[id].exempt = true
}

// checkHandshakes fails unless all services accept one another, whether or not they load their
// files, or get the newest ones, at this moment.
func (w *world) checkHandshakes() {
	for _, name := range authorities {
		roots := listRoots(w.lab.S.Grants.Authority(name))
		all := []files{{roots, roots[0]}}
		for _, m := range w.machines {
			if !m.exempt {
				all = append(all, m.disk[name], m.loaded[name])
			}
		}
		for _, from := range all {
			if slices.ContainsFunc(all, func(to files) bool { return !slices.Contains(to.roots, from.issuer) }) {
				w.tb.Fatalf("a service of authority %s is cut off", name)
			}
		}
	}
}
