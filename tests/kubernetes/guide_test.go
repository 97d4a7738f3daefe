package kubernetes

import (
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/tests/harness/suite"
)

// refusedRoot is how a member answers a certificate whose root it does not trust.
const refusedRoot = "alert unknown ca"

// TestKubernetesGuide follows the guide from its first line to its last. Each part builds on those
// before it, so select none with -run.
func TestKubernetesGuide(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := startWorld(t)
	runPart(t, "etcd", w.setUpEtcd)
	t.Run("Kubernetes", w.setUpKubernetes) // etcd is judged without it, too
	w.awaitUnits(t)

	began, client := time.Now(), startWriter(t, w.at["node1"])
	formerEtcd, formerKubelet := w.copyClients(t)
	client.awaitWrite(t)
	runPart(t, "renew", w.renewCertificates)
	client.awaitWrite(t)
	runPart(t, "demote", w.demoteCandidate)
	client.awaitWrite(t)
	laterEtcd, laterKubelet := w.copyClients(t)
	runPart(t, "rotate without a noded", func(t *testing.T) { w.rotateWithoutNoded(t, client) })
	client.awaitWrite(t)
	unmovedEtcd, _ := w.copyClients(t)
	runPart(t, "another authority", w.moveEtcd)
	client.awaitWrite(t)
	t.Run("quorum", func(t *testing.T) { w.wantQuorumKept(t, began) })
	t.Run("former roots", func(t *testing.T) {
		w.wantRootsRefused(t, formerEtcd, formerKubelet)
		w.wantRootsRefused(t, laterEtcd, laterKubelet)
		w.wantMembersAnswer(t, unmovedEtcd, refusedRoot)
	})
	if w.hasKubernetes {
		t.Run("former roots in the API", func(t *testing.T) { w.forgetRoots(t, formerKubelet) })
		t.Run("key for service accounts", w.replaceTokenKey)
	}
	t.Run("revoke a client", w.revokeClient)
	t.Run("remove Alice", w.removeAlice)
	t.Run("writes", func(t *testing.T) { w.wantWritesKept(t, client) })
}

// runPart ends the whole test if the part fails.
func runPart(t *testing.T, name string, part func(*testing.T)) {
	if !t.Run(name, part) {
		t.FailNow()
	}
}

// logFigure logs a measurement, which `go test -v` shows.
func logFigure(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Logf("figure: "+format, args...)
}

func (w *world) setUpEtcd(t *testing.T) {
	w.followSection(t, sectionGrants)
	w.followSection(t, sectionEtcd)
	for _, name := range members {
		w.at[name].Await(t, "systemctl is-active etcd")
	}
	peers := server{"node1.example.com:2380", "/version", "etcdctl"}
	w.wantAnswer(t, peers, w.copyCredential(t, holder{"node1", "etcd"}), accepted)
	w.wantAnswer(t, peers, w.copyCredential(t, holder{"node1", "etcdctl"}), "alert bad certificate")
	t.Log(w.must(t, "node1", "etcd --version | head -n 1"))
}

// copyClients saves certificates that work, and that nobody revokes.
func (w *world) copyClients(t *testing.T) (etcd, kubelet credential) {
	etcd = w.copyCredential(t, holder{"node1", "etcdctl"})
	w.wantMembersAnswer(t, etcd, accepted)
	if w.hasKubernetes {
		kubelet = w.copyCredential(t, holder{"node2", "kubelet"})
		w.wantAnswer(t, apiServer, kubelet, accepted)
	}
	return etcd, kubelet
}

func (w *world) wantRootsRefused(t *testing.T, etcd, kubelet credential) {
	w.wantMembersAnswer(t, etcd, refusedRoot)
	if w.hasKubernetes {
		w.wantAnswer(t, apiServer, kubelet, " 401 Unauthorized")
	}
}

func (w *world) renewCertificates(t *testing.T) {
	began := time.Now()
	w.followSection(t, sectionRenew)
	for _, name := range members {
		if own, _ := w.readCertificates(t, holder{name, "etcd"}); own.NotAfter.After(began.AddDate(0, 0, 15)) {
			t.Errorf("%s still has a certificate until %s", name, own.NotAfter)
		}
	}
	w.wantAllServed(t)
	w.wantRestarts(t, began, 1)
}

// demoteCandidate has Alice use kubectl in each phase. None of her calls may fail.
func (w *world) demoteCandidate(t *testing.T) {
	began := time.Now()
	etcd, kubernetes := w.watchRotations(t)
	w.followSection(t, sectionDemote)
	etcd.awaitPhase(t, grants.PhaseDrop)
	logFigure(t, "from the demotion until no member trusts the former root: %.0f s", time.Since(began).Seconds())
	kubernetes.takeSteps(t, w.hasKubernetes)
	w.wantAllServed(t)
	w.wantRestarts(t, began, 3)
}

// takeSteps leads a manual rotation to its end.
func (r rotation) takeSteps(t *testing.T, withAlice bool) {
	next := []grants.Phase{grants.PhaseIssue, grants.PhaseDrop}
	r.awaitAutomaticRotations(t)
	r.awaitPhase(t, grants.PhaseTrust)
	for _, a := range listActions(t, sectionSteps) {
		switch {
		case a.Where != workstation:
			r.followAction(t, a)
			r.awaitPhase(t, next[0])
			next = next[1:]
		case withAlice:
			r.awaitServer(t)
			r.followAction(t, a)
		}
	}
}

// rotateWithoutNoded has Alice away during the whole rotation.
func (w *world) rotateWithoutNoded(t *testing.T, client *writer) {
	began := time.Now()
	etcd, kubernetes := w.watchRotations(t)
	w.must(t, "node3", "systemctl stop rolekey-noded")
	if r := w.followAction(t, listActions(t, sectionRotate)[0]); r.Code != exitWaiting || !strings.Contains(r.Stdout+r.Stderr, "etcd.service on node3.example.com") {
		t.Errorf("want exit code %d and the awaited member, got %s", exitWaiting, formatResult(r))
	}
	etcd.wantWaiting(t)
	client.awaitWrite(t)
	w.wantRestarts(t, began, 0)

	w.must(t, "node3", "systemctl start rolekey-noded")
	etcd.awaitPhase(t, grants.PhaseDrop)
	kubernetes.takeSteps(t, false)
	w.wantAllServed(t)
	w.wantRestarts(t, began, 3)
	if w.hasKubernetes {
		w.wantFailure(t, workstation, getNodes, "certificate signed by unknown authority")
		w.must(t, workstation, getNodes)
		w.wantClientsWork(t)
	}
}

// moveEtcd gives etcd and its clients another authority, by the three edits of docs/grants.rst.
func (w *world) moveEtcd(t *testing.T) {
	began := time.Now()
	text := w.must(t, "node1", "cat grants.toml") + "[authority.next]\nrenew = 'automatic'\n"
	apply := func(options, lines string) string {
		return w.must(t, "node1", "gnt-cluster grants apply "+options+" - 2>&1", strings.ReplaceAll(text, `certificate = "etcd"`, lines))
	}
	plan := apply("--dry-run", "certificate = 'next'")
	if t.Log(plan); !strings.Contains(plan, "cut off") || !strings.Contains(plan, `also_trust = "next"`) {
		t.Error("the dry run of a direct change does not warn")
	}
	for _, lines := range []string{"certificate = 'etcd'\nalso_trust = 'next'", "certificate = 'next'\nalso_trust = 'etcd'", "certificate = 'next'"} {
		if plan := apply("", lines); strings.Contains(plan, "cut off") || !strings.Contains(plan, "restarts etcd.service") {
			t.Errorf("%s:\n%s", lines, plan)
		}
		w.awaitUnits(t)
	}
	w.wantAllServed(t)
	w.wantRestarts(t, began, 3)
}

// wantWaiting checks that not even root's step ends a phase that node3 has not confirmed.
func (r rotation) wantWaiting(t *testing.T) {
	r.awaitBlocked(t, "node1")
	r.awaitBlocked(t, "node2")
	if got := r.run(t, "node1", "gnt-cluster renew-crypto --new-service-authorities --authority etcd --step"); got.Code != exitWaiting {
		t.Errorf("a step without node3: %s", formatResult(got))
	}
	for node, want := range map[string]grants.Phase{"node1": grants.PhaseTrust, "node2": grants.PhaseTrust, "node3": ""} {
		if got := r.readPhase(t, holder{node, "etcd"}); got != want {
			t.Errorf("%s is in phase %q, want %q", node, got, want)
		}
	}
}

// wantRestarts checks how often each member has restarted.
func (w *world) wantRestarts(t *testing.T, since time.Time, want int) {
	t.Helper()
	for _, name := range members {
		if got := w.listOutages(t, etcdUnit, since, name); len(got) != want {
			t.Errorf("etcd on %s has restarted %d times, want %d: %v", name, len(got), want, got)
		}
	}
}

// wantQuorumKept checks that two members ran at all times, and that all accepted each other and
// their clients.
func (w *world) wantQuorumKept(t *testing.T, since time.Time) {
	outages := w.listOutages(t, etcdUnit, since, members...)
	logFigure(t, "etcd: %s", describeOutages(outages))
	logFigure(t, "kube-apiserver: %s", describeOutages(w.listOutages(t, serverUnit, since, "node1")))
	if err := findOverlap(outages); err != nil {
		t.Error(err)
	}
	for _, name := range members {
		if refusals := w.listRefusals(t, name, since); refusals != "" {
			t.Errorf("handshakes with %s have failed:\n%.3000s", name, refusals)
		}
	}
}
