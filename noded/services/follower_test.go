package services

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestGrantsArrive: one of each kind, by two calls to the master. After that it is quiet.
func TestGrantsArrive(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() {
			w.values["token"], w.values["hosts"] = "hush", "allow {name} {addresses}"
			w.grants = []grants.Grant{certGrant("db"), certGrant("web"), {Name: "app", Secret: "token", Group: "app"}, {Name: "list", File: "hosts"}}
		})
		r := n.settled(t)
		if len(r.Grants) != 4 || r.Problem != "" || slices.ContainsFunc(r.Grants, func(g rpc.GrantReport) bool { return g.Missing || g.Outdated || g.Problem != "" }) {
			t.Errorf("report %+v", r)
		}
		for _, f := range []string{grants.CertFile, grants.KeyFile, grants.BothFile, grants.RootFile, grants.CRLFile} {
			if n.d.file("db", f) == "" || f != grants.RootFile && f != grants.CRLFile && n.d.file("db", f) == n.d.file("web", f) {
				t.Errorf("%s is missing, or that of another grant", f)
			}
		}
		if n.d.file("app", grants.SecretFile) != "hush" || n.d.file("list", "hosts") != "allow db1.example 192.0.2.1" {
			t.Errorf("values: %q, %q", n.d.file("app", grants.SecretFile), n.d.file("list", "hosts"))
		}
		time.Sleep(24 * time.Hour)
		n.start()
		n.settled(t)
		if w.asked != 1 || w.issues != 1 || n.d.writes != 4 || n.d.due["db.service"] != 1 {
			t.Errorf("asked %d times, %d issues, %d writes, reloads %v", w.asked, w.issues, n.d.writes, n.d.due)
		}
	})
}

// TestRenewedTogether: certificates that were issued together are renewed by one issue, although
// each has its own date.
func TestRenewedTogether(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() {
			for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
				g := certGrant(name)
				g.Certificate.Seconds = 3600
				w.grants = append(w.grants, g)
			}
		})
		r := n.settled(t)
		time.Sleep(time.Until(r.Grants[0].Ends) * 7 / 10)
		if n.settled(t); w.issues != 2 {
			t.Errorf("%d issues, want the first one and one renewal", w.issues)
		}
	})
}

// TestLostGrantsGo: without a master, too, if the node loses all.
func TestLostGrantsGo(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db"), certGrant("web")} })
		n.settled(t)
		w.change(func() { w.grants = w.grants[:1] })
		n.settled(t)
		if names, _ := n.d.Names(); !slices.Equal(names, []string{"db"}) || n.d.due["web.service"] != 2 || n.d.due["db.service"] != 1 {
			t.Errorf("left %v, reloads %v", names, n.d.due)
		}
		w.change(func() { w.grants, w.down = nil, true })
		synctest.Wait()
		if names, _ := n.d.Names(); len(names) > 0 {
			t.Errorf("left without a master: %v", names)
		}
		w.change(func() { w.grants, w.down = []grants.Grant{certGrant("db")}, false })
		if r := n.settled(t); len(r.Grants) != 1 || r.Grants[0].Missing {
			t.Errorf("it returns: %+v", r)
		}
	})
}

// TestRevocationIsAtOnce: the new list of revoked certificates is there although the master
// issues nothing, and the pair stays.
func TestRevocationIsAtOnce(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		n.settled(t)
		cert, crl := n.d.file("db", grants.CertFile), n.d.file("db", grants.CRLFile)
		before := time.Now()
		w.change(func() {
			w.revoked["ca"].Serials, w.revoked["ca"].Number = []grants.Serial{{0x40, 1}}, 2
		})
		n.settled(t)
		if n.d.file("db", grants.CertFile) != cert || n.d.file("db", grants.CRLFile) == crl || time.Since(before) > 0 || n.d.due["db.service"] != 2 {
			t.Errorf("after %s, reloads %v", time.Since(before), n.d.due)
		}
	})
}

// TestOwnRevocation: a node that lost a grant and got it again, without noticing, needs another
// certificate. So does one whose certificate was revoked before it arrived.
func TestOwnRevocation(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		revoke := func(issue uint64) {
			rev := w.revoked["ca"]
			rev.Number++
			rev.Serials = append(rev.Serials, grants.SerialOf(self.Node, self.Incarnation, issue, "db"))
			slices.SortFunc(rev.Serials, func(a, b grants.Serial) int { return slices.Compare(a[:], b[:]) })
		}
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		first := n.settled(t).Grants[0]
		w.change(func() { revoke(1) })
		second := n.settled(t).Grants[0]
		if first.Serial == second.Serial || second.Problem != "" || w.issues != 2 {
			t.Errorf("%+v, %d issues", second, w.issues)
		}
		before := time.Now()
		w.change(func() {
			revoke(2)
			w.issued = func() {
				revoke(3)
				w.want.Trust, w.issued = w.trust().Digest(), func() {}
			}
		})
		time.Sleep(time.Second)
		if g := n.settled(t).Grants[0]; g.Problem != "" || w.issues != 4 || time.Since(before) > time.Minute {
			t.Errorf("after %s and %d issues: %+v", time.Since(before), w.issues, g)
		}
	})
}

// TestRenewal: at two thirds of the lifetime, with a new key, and with a master that is away for
// ten days at the worst moment.
func TestRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		first := n.settled(t).Grants[0]
		key := n.d.file("db", grants.KeyFile)
		time.Sleep(time.Until(first.Renews) - time.Hour)
		w.change(func() { w.down = true })
		time.Sleep(9 * 24 * time.Hour)
		r := n.Report()
		if got := r.Grants[0]; got.Serial != first.Serial || got.Missing || r.Problem == "" || n.d.file("db", grants.KeyFile) != key {
			t.Errorf("without a master: %+v", r)
		}
		w.change(func() { w.down = false })
		time.Sleep(2 * retryLast)
		if got := n.settled(t).Grants[0]; got.Serial == first.Serial || got.Problem != "" || n.d.file("db", grants.KeyFile) == key || w.issues != 2 {
			t.Errorf("with a master: %+v, %d issues", got, w.issues)
		}
	})
}

// TestOffPastExpiry: a node whose certificates have ended while it was off cannot ask for others
// until its own identity is renewed. Then it does so at once.
func TestOffPastExpiry(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		first := n.settled(t).Grants[0]
		n.stop()
		time.Sleep(40 * 24 * time.Hour)
		w.change(func() { w.down = true })
		n.start()
		time.Sleep(time.Hour)
		if g := n.Report().Grants[0]; g.Serial != first.Serial || !g.Outdated || n.d.file("db", grants.CertFile) == "" {
			t.Errorf("before: %+v", g)
		}
		w.change(func() { w.down, w.want.Caller = false, cluster.Digest{1} })
		time.Sleep(time.Second)
		if g := n.Report().Grants[0]; g.Serial == first.Serial || g.Outdated || g.Problem != "" {
			t.Errorf("after: %+v", g)
		}
	})
}

// TestLostReply: the same request is repeated, so the master issues once.
func TestLostReply(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants, w.lose = []grants.Grant{certGrant("db")}, 3 })
		n.settled(t)
		if w.issues != 1 || n.Failures() != 3 {
			t.Errorf("%d issues, %d failures", w.issues, n.Failures())
		}
	})
}

// TestAuthorityIsReplaced: the pair of the one before stays until the new one is there.
func TestAuthorityIsReplaced(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		n.settled(t)
		cert, roots := n.d.file("db", grants.CertFile), n.d.file("db", grants.RootFile)
		w.change(func() { w.addRoot("ca") })
		n.settled(t)
		if both := n.d.file("db", grants.RootFile); n.d.file("db", grants.CertFile) != cert || len(both) <= len(roots) || w.issues != 1 {
			t.Error("the second root is not trusted, or the certificate was replaced")
		}
		w.change(func() { slices.Reverse(w.roots["ca"]) })
		n.settled(t)
		if n.d.file("db", grants.CertFile) == cert || w.issues != 2 {
			t.Error("the new root has not issued")
		}
	})
}

// TestFormerAuthorityIsNotTrusted: somebody may know its key. So services stop trusting it with the
// map that says so, although they have no new certificates yet.
func TestFormerAuthorityIsNotTrusted(t *testing.T) {
	for what, change := range map[string]func(w *world){
		"another root": func(w *world) { w.addRoot("ca"); w.roots["ca"] = w.roots["ca"][1:] },
		"another authority": func(w *world) {
			w.addRoot("next")
			w.grants[0].Certificate.Authority = "next"
			delete(w.roots, "ca")
		},
	} {
		inTime(t, func(t *testing.T, w *world, n *node) {
			w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
			n.settled(t)
			key, former := n.d.file("db", grants.KeyFile), n.d.file("db", grants.RootFile)
			w.change(func() { change(w); w.refuses = true })
			want := w.wanted()
			r := n.AwaitFiles(t.Context(), rpc.GrantsSettleRequest{List: want.List, Trust: want.Trust})
			if n.d.file("db", grants.RootFile) == former || n.d.file("db", grants.KeyFile) != key || !r.Grants[0].Outdated {
				t.Errorf("%s: the former one is trusted, or the pair is gone: %+v", what, r)
			}
			w.change(func() { w.refuses = false })
			n.settled(t)
		})
	}
}

// TestOtherKind: a grant that becomes one of another kind leaves nothing of the former kind, although
// the node cannot have the new files yet.
func TestOtherKind(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		secret := grants.Grant{Name: "app", Secret: "token", Reload: "app.service"}
		w.change(func() { w.values["token"], w.grants = "hush", []grants.Grant{secret} })
		n.settled(t)
		w.change(func() { w.grants, w.refuses = []grants.Grant{certGrant("app")}, true })
		time.Sleep(time.Hour)
		if n.d.file("app", grants.SecretFile) != "" || n.d.due["app.service"] != 2 {
			t.Error("a node without the secret keeps it")
		}
		w.change(func() { w.refuses = false })
		n.settled(t)
		n.d.setStep(func(what string) error {
			if what == "put app" {
				return errDisk
			}
			return nil
		})
		w.change(func() { w.grants = []grants.Grant{secret} })
		time.Sleep(time.Hour)
		if n.d.file("app", grants.KeyFile) != "" {
			t.Error("a node without the certificate keeps its key")
		}
		n.d.setStep(failing(-1))
		if n.settled(t); n.d.file("app", grants.SecretFile) != "hush" {
			t.Error("the secret did not return")
		}
	})
}

// TestBadAnswers: what does not match the map, or the request, does not reach the disk.
func TestBadAnswers(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		n.settled(t)
		cert := n.d.file("db", grants.CertFile)
		w.mu.Lock()
		w.grants = append(w.grants, certGrant("evil")) // the map does not say so
		w.want.Trust = cluster.Digest{7}
		w.mu.Unlock()
		n.Look()
		time.Sleep(time.Hour)
		if names, _ := n.d.Names(); len(names) != 1 || n.d.file("db", grants.CertFile) != cert {
			t.Errorf("taken: %v", names)
		}
		w.change(func() { w.grants, w.ahead = []grants.Grant{certGrant("db"), certGrant("new")}, 40*24*time.Hour })
		time.Sleep(time.Hour)
		if r := n.Report(); n.d.file("db", grants.CertFile) != cert || n.d.file("new", grants.CertFile) != "" || !r.Grants[1].Missing || r.Grants[1].Problem == "" {
			t.Errorf("a certificate of the future is used: %+v", r)
		}
		w.change(func() { w.ahead = 0 })
		n.settled(t)
	})
}

// TestUnreadableGrant: a grant whose files cannot be read keeps no other from following, above all
// when that is lost.
func TestUnreadableGrant(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("bad"), certGrant("lost")} })
		n.settled(t)
		n.d.mu.Lock()
		n.d.broken = "bad"
		n.d.mu.Unlock()
		w.change(func() { w.grants = []grants.Grant{certGrant("bad"), certGrant("new")} })
		time.Sleep(time.Hour)
		r := n.Report()
		if n.d.file("lost", grants.KeyFile) != "" || n.d.file("new", grants.KeyFile) == "" || r.Grants[0].Problem == "" || r.List == w.wanted().List || w.issues != 2 {
			t.Errorf("%+v, %d issues", r, w.issues)
		}
		n.d.mu.Lock()
		n.d.broken = ""
		n.d.mu.Unlock()
		n.settled(t)
	})
}

// TestMissingGroup: a node that lacks the group of a grant, perhaps for ever, does not ask the master
// for files that it cannot use. It has them when the group is there.
func TestMissingGroup(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		cert, secret := certGrant("db"), grants.Grant{Name: "app", Secret: "token"}
		cert.Group, secret.Group = "later", "later"
		n.d.noGroup = "later"
		w.change(func() { w.values["token"], w.grants = "hush", []grants.Grant{cert, secret} })
		time.Sleep(3 * 24 * time.Hour)
		for _, g := range n.Report().Grants {
			if !g.Missing || g.Cause != rpc.GrantCauseGroup || g.Problem == "" {
				t.Errorf("%+v", g)
			}
		}
		if w.asked != 1 || w.issues > 0 {
			t.Errorf("asked %d times, %d issues", w.asked, w.issues)
		}
		n.d.mu.Lock()
		n.d.noGroup = ""
		n.d.mu.Unlock()
		before := time.Now()
		if n.settled(t); time.Since(before) > time.Minute || n.d.file("app", grants.SecretFile) != "hush" {
			t.Errorf("after %s: secret %q", time.Since(before), n.d.file("app", grants.SecretFile))
		}
		n.d.mu.Lock()
		n.d.noGroup = "later"
		n.d.mu.Unlock()
		w.change(func() { w.addRoot("ca"); slices.Reverse(w.roots["ca"]) })
		time.Sleep(time.Minute)
		if g := n.Report().Grants[1]; !g.Outdated || g.Missing || g.Cause != rpc.GrantCauseGroup || w.issues != 1 {
			t.Errorf("the group is gone, and the service uses a former authority: %+v, %d issues", g, w.issues)
		}
	})
}

// TestOneBadGrant does not keep others from their files.
func TestOneBadGrant(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		bad := certGrant("bad")
		bad.Group = "nobody-has-it"
		w.change(func() {
			w.grants = []grants.Grant{bad, certGrant("good"), {Name: "later", Secret: "unset"}}
		})
		time.Sleep(time.Hour)
		r := n.Report()
		if g := r.Grants[0]; !g.Missing || g.Cause != rpc.GrantCauseGroup || w.issues > 2 {
			t.Errorf("%+v, %d issues", g, w.issues)
		}
		if g := r.Grants[1]; g.Missing || g.Problem != "" {
			t.Errorf("%+v", g)
		}
		if g := r.Grants[2]; !g.Missing || g.Problem == "" {
			t.Errorf("%+v", g)
		}
		n.d.mu.Lock()
		n.d.files["bad"], n.d.damaged["bad"] = maps.Clone(n.d.files["good"]), true // its group was removed later
		n.d.mu.Unlock()
		w.change(func() { w.grants = append(w.grants, certGrant("new")) })
		time.Sleep(time.Hour)
		if r := n.Report(); n.d.file("new", grants.CertFile) == "" || r.List == w.wanted().List || strings.Count(r.Problem, "nobody-has-it") != 1 {
			t.Errorf("%+v", r)
		}
	})
}

// TestFileWithoutTemplates: the file follows the grant's setting in both directions.
func TestFileWithoutTemplates(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		for _, step := range []struct {
			verbatim bool
			want     string
		}{{false, "echo db1.example"}, {true, "echo {name}"}, {false, "echo db1.example"}} {
			w.change(func() {
				w.values["script"] = "echo {name}"
				w.grants = []grants.Grant{{Name: "tool", File: "script", Verbatim: step.verbatim}}
			})
			n.settled(t)
			if got := n.d.file("tool", "script"); got != step.want {
				t.Errorf("verbatim %t: %q, want %q", step.verbatim, got, step.want)
			}
		}
	})
}
