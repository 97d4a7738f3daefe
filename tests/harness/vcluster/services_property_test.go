package vcluster

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/noded/system"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/suite"
)

// behaviour says when a simulated service reads its files.
type behaviour string

const (
	readsAtStart  behaviour = "at start"
	readsAtReload behaviour = "at reload"
	ignoresReload behaviour = "ignores the reload"
	readsAlways   behaviour = "for each connection"
	readsSlowly   behaviour = "slow"
	hasStartLimit behaviour = "start limit"
)

func (b behaviour) needsRestart() bool { return b == readsAtStart || b == hasStartLimit }

// tlsFiles are the files of a grant as a program has read them.
type tlsFiles struct {
	roots, certs []*x509.Certificate
	crl          []byte
}

func readTLSFiles(n *Node, grant string) (f tlsFiles) {
	f.roots, _ = certificates(n.given(grant, "ca.pem")) // without files, it accepts nobody
	f.certs, _ = certificates(n.given(grant, "cert.pem"))
	f.crl, _ = os.ReadFile(n.given(grant, "crl.der"))
	return f
}

// acceptsPeer compares serial numbers alone, as etcd does.
func (f tlsFiles) acceptsPeer(peer tlsFiles) bool {
	return len(peer.certs) > 0 && !bytes.Contains(f.crl, peer.certs[0].SerialNumber.Bytes()) &&
		slices.ContainsFunc(f.roots, func(r *x509.Certificate) bool { return bytes.Equal(r.SubjectKeyId, peer.certs[0].AuthorityKeyId) })
}

// deployment is a service on two nodes, with a client that reads its files for each connection.
type deployment struct {
	*Cluster
	behaviour
	dice            *rand.Rand
	servers         []*Node
	client, demoted *Node
	issuer, other   string // authorities
	days            int
	announced       bool       // a command has said that clients are refused
	revoked         []tlsFiles // that all servers must refuse

	mu     sync.Mutex
	loaded map[*Node]tlsFiles
}

// TestServicesAreNeverCutOff plays all events in a random order against each kind of service.
// ROLEKEY_SERVICES_SEED chooses other orders.
func TestServicesAreNeverCutOff(t *testing.T) {
	suite.Require(t, suite.Slow)
	seed, _ := strconv.ParseUint(os.Getenv("ROLEKEY_SERVICES_SEED"), 10, 64) // or 0
	for i, b := range []behaviour{readsAtStart, readsAtReload, ignoresReload, readsAlways, readsSlowly, hasStartLimit} {
		t.Run(string(b), func(t *testing.T) {
			suite.KeepInCI(t, b == readsAtStart || b == readsAtReload)
			Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
				d := deployService(c, b, rand.New(rand.NewPCG(seed, uint64(i))))
				events := []func(){d.demoteCandidate, d.demoteCandidate, d.moveMaster, d.changeLifetime, d.renewGrant, d.moveInSteps, d.moveAtOnce, d.revokeClient}
				for _, at := range d.dice.Perm(len(events)) {
					t.Logf("%v: event %d", c.Now(), at)
					events[at]()
					d.watchFor(time.Duration(d.dice.IntN(4000)) * time.Millisecond)
				}
				d.awaitRest()
			})
		})
	}
}

func deployService(c *Cluster, b behaviour, dice *rand.Rand) *deployment {
	d := &deployment{Cluster: c, behaviour: b, dice: dice, servers: []*Node{c.Node(2), c.Node(4)}, client: c.Node(5), issuer: "a", other: "b", days: 30, loaded: map[*Node]tlsFiles{}}
	if b == ignoresReload { // a former candidate would use up its time
		d.servers[0] = c.Node(5)
	}
	for _, n := range d.servers {
		n.Systemd.Install(meshUnit, d.describeUnit(n))
		n.Systemd.Stop(meshUnit)
		c.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"server"}})
	}
	c.change(state.KindNodeChange, state.NodeChange{Node: d.client.ID, AddTags: []string{"client"}})
	c.Job(d.applyGrants(false).Job)
	for _, n := range d.servers {
		n.Systemd.Start(meshUnit)
	}
	c.Pass(5 * time.Second)
	return d
}

func (d *deployment) describeUnit(n *Node) systemtest.Unit {
	u := systemtest.Unit{Load: func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.loaded[n] = readTLSFiles(n, "server")
	}}
	switch d.behaviour {
	case readsAtStart:
		u.StartTime = time.Second
	case ignoresReload:
		u.Reload = func() {}
	case readsAlways:
		u.Load = nil
	case readsSlowly:
		u.Reload = func() { time.AfterFunc(7*time.Second, u.Load) }
	case hasStartLimit:
		u.StartLimit = 2
	}
	return u
}

func (d *deployment) applyGrants(trustBoth bool) (plan wire.GrantsPlan) {
	common := fmt.Sprintf("certificate = %q\nlifetime = '%dd'\n", d.issuer, d.days)
	if trustBoth {
		common += fmt.Sprintf("also_trust = %q\n", d.other)
	}
	text := "[authority.a]\nrenew = 'automatic'\n[authority.b]\nrenew = 'automatic'\n[grant.client]\nto = ['tag:client']\nuse = ['client']\n" + common +
		"[grant.server]\nto = ['tag:server']\n" + common + map[bool]string{false: "reload", true: "restart"}[d.needsRestart()] + " = 'mesh.service'\n"
	d.must(d.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: text}, &plan))
	if len(plan.Units) != 1 || plan.Units[0].Restart != d.needsRestart() || len(plan.Units[0].Nodes) != 2 || len(plan.Warnings) > 0 != (len(plan.CutOff) > 0) {
		d.t.Errorf("the plan is %+v", plan)
	}
	d.announced = d.announced || len(plan.CutOff) > 0
	return plan
}

func (d *deployment) readServer(n *Node) tlsFiles {
	if d.behaviour == readsAlways {
		return readTLSFiles(n, "server")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.loaded[n]
}

// watchFor lets time pass, in which no unit may be down, no client refused, and no revoked one accepted.
func (d *deployment) watchFor(span time.Duration) {
	d.t.Helper()
	for end := d.Now() + span; d.Now() < end; d.Pass(100 * time.Millisecond) {
		all := []tlsFiles{d.readServer(d.servers[0]), d.readServer(d.servers[1]), readTLSFiles(d.client, "client")}
		for i, n := range d.servers {
			switch {
			case n.Systemd.ReadState(meshUnit) == system.UnitStopped:
				d.t.Fatalf("the unit is down on %s", n.Short())
			case slices.ContainsFunc(d.revoked, all[i].acceptsPeer):
				d.t.Fatalf("%s accepts a revoked client", n.Short())
			case !d.announced && slices.ContainsFunc(all, func(peer tlsFiles) bool { return !all[i].acceptsPeer(peer) || !peer.acceptsPeer(all[i]) }):
				d.t.Fatalf("%v: %s is cut off: %+v", d.Now(), n.Short(), d.fetchGrantsStatus())
			}
		}
	}
}

// awaitRest waits until all rotations have ended, and all services have loaded their files.
func (d *deployment) awaitRest() {
	d.t.Helper()
	for end := d.Now() + 5*time.Minute; ; {
		d.watchFor(time.Second)
		status := d.fetchGrantsStatus()
		busy := slices.ContainsFunc(status.Authorities, func(a wire.AuthorityStatus) bool { return a.Rotation != nil })
		for i, n := range status.Nodes {
			for _, g := range n.Grants {
				d.answerWarning(d.Node(i+1), g)
				busy = busy || g.Status != wire.GrantOK || d.awaitsEvidence(g) || len(n.Reloads) > 0
			}
		}
		if !busy {
			d.announced = false
			d.watchFor(time.Millisecond)
			return
		}
		if d.Now() > end {
			d.t.Fatalf("the services come to no rest: %+v", status)
		}
	}
}

// awaitsEvidence reports whether a unit may still confirm its files, or be found to ignore them. A
// revocation restarts nothing, so it stays unconfirmed.
func (d *deployment) awaitsEvidence(g wire.GrantState) bool {
	awaitsRestart := d.needsRestart() && g.Unconfirmed != "" && !strings.Contains(g.Unconfirmed, "the last revocation")
	return strings.Contains(g.Unconfirmed, "may still be loading") || awaitsRestart
}

// answerWarning restarts a unit that the status complains of. A well-behaved one gives no cause.
func (d *deployment) answerWarning(n *Node, g wire.GrantState) {
	isDoubted := d.behaviour == ignoresReload && g.Unconfirmed != "" && !d.awaitsEvidence(g)
	if !strings.Contains(g.Problem, meshUnit) && !isDoubted {
		return
	}
	if d.behaviour != ignoresReload {
		d.t.Fatalf("a false alarm on %s: %+v", n.Short(), g)
	}
	n.Systemd.Start(meshUnit)
}

func (d *deployment) promoteDemoted() {
	if d.demoted != nil {
		d.Must(Candidate(d.demoted, true))
		d.demoted = nil
	}
}

func (d *deployment) demoteCandidate() {
	d.promoteDemoted()
	d.demoted = d.Cluster.other()
	d.Must(Candidate(d.demoted, false))
}

func (d *deployment) moveMaster() {
	d.promoteDemoted()
	(&mesh{Cluster: d.Cluster}).moveMaster()
}

func (d *deployment) changeLifetime() {
	d.days--
	d.applyGrants(false)
}

func (d *deployment) renewGrant() {
	before := readTLSFiles(d.client, "client")
	var plan wire.GrantsPlan
	d.must(d.callMaster(http.MethodPost, "/2/grants/renew", wire.GrantRenew{Grant: "client"}, &plan))
	if d.Job(plan.Job); len(plan.Nodes) != 1 || len(plan.Units) > 0 || readTLSFiles(d.client, "client").certs[0].Equal(before.certs[0]) {
		d.t.Errorf("not exactly the client is renewed: %+v", plan)
	}
}

// moveInSteps makes the three safe edits. Sometimes root does not wait between them, or demotes a node.
func (d *deployment) moveInSteps() {
	for step, trustBoth := range []bool{true, true, false} {
		waits := step > 0 && d.dice.IntN(4) > 0
		if waits {
			d.awaitRest()
		}
		if step == 1 {
			d.issuer, d.other = d.other, d.issuer
		}
		if plan := d.applyGrants(trustBoth); waits && d.announced {
			d.t.Errorf("safe edit %d warns: %q", step+1, plan.Warnings)
		}
		if d.dice.IntN(4) == 0 {
			d.demoteCandidate()
		}
	}
	d.awaitRest()
}

func (d *deployment) moveAtOnce() {
	d.issuer, d.other = d.other, d.issuer
	if plan := d.applyGrants(false); len(plan.CutOff) != 2 || !strings.Contains(fmt.Sprint(plan.Warnings), "also_trust") {
		d.t.Errorf("the plan is %+v", plan)
	}
	d.awaitRest()
}

// revokeClient keeps a copy of the client's certificate. A revocation restarts nothing, so root does
// that for the units that the list of remaining access names.
func (d *deployment) revokeClient() {
	stolen := readTLSFiles(d.client, "client")
	d.change(state.KindNodeChange, state.NodeChange{Node: d.client.ID, DelTags: []string{"client"}})
	d.change(state.KindNodeChange, state.NodeChange{Node: d.client.ID, AddTags: []string{"client"}})
	d.Pass(time.Second)
	d.awaitRest()
	var list wire.Remaining
	d.must(d.callMaster(http.MethodGet, "/2/remaining", nil, &list))
	for _, e := range list.Remaining {
		for _, n := range d.servers {
			if e.Reason == remaining.StaleCRL && strings.HasPrefix(string(e.Node), n.Short()+".") {
				n.Systemd.Start(meshUnit)
			}
		}
	}
	d.revoked = append(d.revoked, stolen)
}
