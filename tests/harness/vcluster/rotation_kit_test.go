package vcluster

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/pki/services"
	"rolekey/rpc"
)

const (
	meshUnit = "mesh.service"

	meshWithoutUnit = "[authority.services]\n[grant.web]\nto = ['all']\ncertificate = 'services'\n" +
		"[grant.db]\nto = ['tag:db']\ncertificate = 'services'\n"
	meshReloaded = "[authority.services]\n[grant.web]\nto = ['all']\ncertificate = 'services'\nreload = 'mesh.service'\n" +
		"[grant.db]\nto = ['tag:db']\ncertificate = 'services'\nreload = 'mesh.service'\n"
)

var (
	meshRestarted = strings.ReplaceAll(meshReloaded, "reload", "restart")
	meshManual    = strings.Replace(meshReloaded, "\n", "\nrenew = 'manual'\n", 1)
)

// mesh is a service on all nodes. Each member reads its files only when it starts or is reloaded.
type mesh struct {
	*Cluster
	members []*Node // that must accept one another
	first   cluster.Digest

	mu     sync.Mutex
	loaded map[*Node]meshFiles
}

type meshFiles struct{ roots, certs []*x509.Certificate }

func newMesh(c *Cluster, text string, unit systemtest.Unit) *mesh {
	return newMeshSince(c, text, unit, time.Now())
}

// newMeshSince deploys the service with a root that was made at the given time.
func newMeshSince(c *Cluster, text string, unit systemtest.Unit, made time.Time) *mesh {
	c.t.Helper()
	m := &mesh{Cluster: c, members: slices.Clone(c.Up()), loaded: map[*Node]meshFiles{}}
	for _, n := range m.members {
		m.install(n, unit)
		n.Systemd.Stop(meshUnit)
	}
	config, err := grants.Parse("grants", text)
	c.must(err)
	root, err := services.NewRoot("services", "vc.test", made)
	c.must(err)
	key, err := root.MarshalKey()
	c.must(err)
	m.first = cluster.DigestOf(root.Cert.Raw)
	c.change(state.KindGrants, state.GrantsChange{
		Text: text, Config: *config, Was: cluster.DigestOf(nil), New: []state.NewRoot{{Authority: "services", Cert: root.Cert.Raw, Key: key}},
	})
	c.Await(Limit, func() (err error) {
		for _, n := range m.members {
			err = errors.Join(err, n.has("web", true))
		}
		return err
	})
	c.Pass(time.Second)
	m.restartAll()
	c.Pass(unit.StartTime + time.Second)
	return m
}

// install sets how the service behaves on a node.
func (m *mesh) install(n *Node, unit systemtest.Unit) {
	unit.Load = func() {
		roots, _ := certificates(n.given("web", "ca.pem")) // without files, checkHandshakes fails
		certs, _ := certificates(n.given("web", "cert.pem"))
		m.mu.Lock()
		defer m.mu.Unlock()
		m.loaded[n] = meshFiles{roots, certs}
	}
	n.Systemd.Install(meshUnit, unit)
}

// restartAll restarts the members as root does.
func (m *mesh) restartAll() {
	for _, n := range m.members {
		n.Systemd.Start(meshUnit)
	}
}

func (m *mesh) giveUp(nodes ...*Node) {
	m.members = slices.DeleteFunc(m.members, func(n *Node) bool { return slices.Contains(nodes, n) })
}

// checkHandshakes returns an error unless all members accept one another with what they have loaded.
func (m *mesh) checkHandshakes() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, from := range m.members {
		for _, to := range m.members {
			certs := m.loaded[from].certs
			if len(certs) == 0 || !slices.ContainsFunc(m.loaded[to].roots, func(r *x509.Certificate) bool { return slices.Equal(r.SubjectKeyId, certs[0].AuthorityKeyId) }) {
				return fmt.Errorf("%s refuses %s", to.Short(), from.Short())
			}
		}
	}
	return nil
}

// watch waits for something, and fails as soon as a member refuses another.
func (m *mesh) watch(limit time.Duration, until func() error) {
	m.t.Helper()
	m.Await(limit, func() error {
		m.must(m.checkHandshakes())
		return until()
	})
}

func (m *mesh) readAuthority() (*state.GrantAuthority, error) {
	st, err := m.State()
	if err != nil {
		return nil, err
	}
	return st.Grants.Authority("services"), nil
}

// checkPhase returns an error unless the rotation is in a phase. "" stands for none.
func (m *mesh) checkPhase(want grants.Phase) error {
	a, err := m.readAuthority()
	var got grants.Phase
	switch {
	case err != nil:
		return err
	case a.Known && a.HasRoom() && a.Rotation != nil || a.Known && len(a.Roots) == 1:
		return errors.New("the next root is not published")
	case a.Next:
		got = grants.PhaseTrust
	case len(a.Roots) > 1:
		got = grants.PhaseIssue
	case a.Rotation != nil:
		got = grants.PhaseDrop
	}
	if got != want {
		return fmt.Errorf("the phase is %q, want %q", got, want)
	}
	return nil
}

func (m *mesh) awaitPhase(phase grants.Phase) {
	m.t.Helper()
	m.watch(Limit, func() error { return m.checkPhase(phase) })
}

// wantWaiting wants the rotation to reach a phase, and to stay in it for some time.
func (m *mesh) wantWaiting(phase grants.Phase, d time.Duration) {
	m.t.Helper()
	m.awaitPhase(phase)
	for end := m.Now() + d; m.Now() < end; m.Pass(250 * time.Millisecond) {
		m.must(errors.Join(m.checkHandshakes(), m.checkPhase(phase)))
	}
}

// checkFinished returns an error unless no rotation is under way and no member trusts the first root.
func (m *mesh) checkFinished() error {
	if err := m.checkPhase(""); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.members {
		if roots := m.loaded[n].roots; len(roots) != 1 || cluster.DigestOf(roots[0].Raw) == m.first {
			return fmt.Errorf("%s trusts a former root", n.Short())
		}
	}
	return nil
}

func (m *mesh) awaitFinished() {
	m.t.Helper()
	m.watch(3*Limit, m.checkFinished)
}

// renewAuthorities runs renew-crypto --new-service-authorities with further flags. It returns the
// job's log, and the rotations that it has left waiting.
func (m *mesh) renewAuthorities(flags ...string) (log, waiting string) {
	m.t.Helper()
	return m.runRenewal(append(flags, "new_service_authorities")...)
}

// describeWaiting returns the rotations that wait.
func (m *mesh) describeWaiting() string {
	m.t.Helper()
	_, waiting := m.runRenewal("due_service_authorities")
	return waiting
}

func (m *mesh) runRenewal(flags ...string) (log, waiting string) {
	m.t.Helper()
	members := map[string]bool{}
	for _, flag := range flags {
		members[flag] = true
	}
	op, err := opcode.New(opcode.ClusterRenewCrypto, "", members)
	m.must(err)
	id, err := m.Master().Masterd().Submit(m.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
	m.must(err)
	m.Await(3*Limit, func() error { // restarts in turn take longer than other jobs
		st, err := m.State()
		if err == nil && (st.Jobs[id] == nil || !st.Jobs[id].Status.Ended()) {
			err = fmt.Errorf("job %d has not ended", id)
		}
		return err
	})
	j := m.Job(id)
	var results [][2]string
	if err := json.Unmarshal(j.OpResult[0], &results); err != nil || j.Status != state.JobSuccess {
		m.t.Fatalf("%v: %s: %s", flags, j.Status, j.Error)
	}
	for _, r := range results {
		if r[0] == opcode.ResultRotationWaits {
			waiting += r[1]
		}
	}
	return fmt.Sprint(j.Log), waiting
}

func (m *mesh) wantText(text string, parts ...string) {
	m.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			m.t.Errorf("%q is not in %q", part, text)
		}
	}
}

// demoteOne demotes a candidate that is not the master. Whatever waits, the job is complete.
func (m *mesh) demoteOne() *Node {
	m.t.Helper()
	n := m.other()
	m.Must(Candidate(n, false))
	return n
}

func (m *mesh) moveMaster() {
	m.t.Helper()
	m.watch(Limit, func() error {
		st, err := m.State()
		if err != nil {
			return err
		}
		for _, id := range st.Voters() {
			if id != st.Master {
				_, err = m.ByID(id).failover("")
				return err
			}
		}
		return errors.New("there is no other voter")
	})
}
