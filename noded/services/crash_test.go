package services

import (
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/tests/harness/suite"
)

// changes is a change of everything at once.
func changes(w *world) {
	w.addRoot("ca")
	slices.Reverse(w.roots["ca"])
	w.revoked["ca"].Number, w.revoked["ca"].Serials = 2, []grants.Serial{{0x40, 9}}
	w.values["token"], w.name = "new", "db2.example"
	w.grants = []grants.Grant{certGrant("db"), certGrant("other"), {Name: "app", Secret: "token", Reload: "app.service"}, {Name: "list", File: "hosts", Reload: "list.service"}}
}

// before is what the node has before that.
func before(w *world) {
	w.values["token"], w.values["hosts"] = "old", "{name}"
	w.grants = []grants.Grant{certGrant("db"), certGrant("web"), {Name: "app", Secret: "token", Reload: "app.service"}, {Name: "list", File: "hosts", Reload: "list.service"}}
}

// whole makes sure that every pair on the disk matches, at any moment.
func (d *disk) whole(t *testing.T) {
	t.Helper()
	names, _ := d.Names()
	for _, name := range names {
		files, _ := d.Files(name)
		if p := readPair(files); files[grants.KeyFile] != nil && (p == nil || string(files[grants.BothFile]) != string(files[grants.CertFile])+string(files[grants.KeyFile])) {
			t.Errorf("the pair of %s does not match", name)
		}
	}
}

// TestG7CrashAnywhere: noded dies before each step of a change, and starts again. Then all is as
// the map says, and every unit has seen its newest files.
func TestG7CrashAnywhere(t *testing.T) {
	for n, over := 0, false; !over; n++ {
		inTime(t, func(t *testing.T, w *world, node *node) {
			w.change(func() { before(w) })
			node.settled(t)
			steps := 0
			node.d.setStep(func(string) error {
				if steps++; steps > n {
					return errDisk
				}
				return nil
			})
			w.change(func() { changes(w) })
			time.Sleep(time.Second)
			node.stop()
			node.d.whole(t)
			over = steps <= n
			node.d.boot()
			node.start()
			r := node.settled(t)
			if names, _ := node.d.Names(); !slices.Equal(names, []string{"app", "db", "list", "other"}) || r.Problem != "" {
				t.Errorf("step %d: %v, %q", n, names, r.Problem)
			}
			if node.d.file("app", grants.SecretFile) != "new" || node.d.file("list", "hosts") != "db2.example" {
				t.Errorf("step %d: %q, %q", n, node.d.file("app", grants.SecretFile), node.d.file("list", "hosts"))
			}
			for unit, unread := range node.d.unread {
				if unread {
					t.Errorf("step %d: %s has not seen its newest files", n, unit)
				}
			}
		})
	}
}

// TestCrashBeforeNote: noded dies after it has written a new secret, and before it notes that. Then
// the former secret is set again. The node must not keep the other one.
func TestCrashBeforeNote(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.values["token"], w.grants = "old", []grants.Grant{{Name: "app", Secret: "token"}} })
		n.settled(t)
		var noted []byte
		n.d.setStep(func(what string) (err error) {
			if what == "after put app" {
				noted, err = os.ReadFile(n.note)
			}
			return err
		})
		w.change(func() { w.values["token"] = "new" })
		n.settled(t)
		n.stop()
		if err := os.WriteFile(n.note, noted, 0o600); err != nil || n.d.file("app", grants.SecretFile) != "new" {
			t.Fatal(err)
		}
		w.change(func() { w.values["token"] = "old" })
		n.start()
		if n.settled(t); n.d.file("app", grants.SecretFile) != "old" {
			t.Error("the node has a secret that it does not get")
		}
	})
}

// TestRestoredFiles: root copies the files of a backup back, and the secret has changed since then.
func TestRestoredFiles(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() {
			w.values["token"], w.values["hosts"] = "new", "{name}"
			w.grants = []grants.Grant{{Name: "app", Secret: "token"}, {Name: "list", File: "hosts"}}
		})
		n.settled(t)
		n.d.mu.Lock()
		n.d.files["app"][grants.SecretFile], n.d.files["list"]["hosts"] = []byte("old"), []byte("old")
		n.d.mu.Unlock()
		time.Sleep(recheckInterval + time.Minute)
		if n.d.file("app", grants.SecretFile) != "new" || n.d.file("list", "hosts") != "db1.example" {
			t.Errorf("%q, %q", n.d.file("app", grants.SecretFile), n.d.file("list", "hosts"))
		}
	})
}

// TestFullDisk keeps what there is, and loses nothing that had to go.
func TestFullDisk(t *testing.T) {
	suite.Require(t, suite.Slow)
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { before(w) })
		n.settled(t)
		cert := n.d.file("db", grants.CertFile)
		full := true
		n.d.setStep(func(what string) error {
			if full && (what == "hold" || what == "need" || what[:3] == "put") {
				return errDisk
			}
			return nil
		})
		w.change(func() { changes(w) })
		time.Sleep(5 * time.Hour)
		if w.issues != 2 {
			t.Errorf("%d issues, want the first one, and one that waits for room", w.issues)
		}
		if names, _ := n.d.Names(); slices.Contains(names, "web") || n.d.file("db", grants.CertFile) != cert || n.Report().Problem == "" {
			t.Errorf("on a full disk: %v, %q", names, n.Report().Problem)
		}
		full = false
		n.settled(t)
		if n.d.unread["web.service"] || n.d.file("db", grants.CertFile) == cert {
			t.Error("it did not go on when there was room")
		}
	})
}

// TestClock: a clock that is wrong for a while neither destroys a good pair, nor has the master
// issue one after another.
func TestClock(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		n.settled(t)
		n.stop()
		good, key := n.cfg, n.d.file("db", grants.KeyFile)
		wrong := good
		wrong.Now = func() time.Time { return time.Now().AddDate(1, 0, 0) }
		n.run(wrong)
		time.Sleep(2 * time.Hour)
		if n.d.file("db", grants.KeyFile) != key || w.issues > 4 || n.Report().Grants[0].Problem == "" {
			t.Errorf("a clock that is a year ahead: %d issues, %+v", w.issues, n.Report())
		}
		n.stop()
		n.run(good)
		if r := n.settled(t); r.Grants[0].Problem != "" || n.d.file("db", grants.KeyFile) != key {
			t.Errorf("a right clock: %+v", r)
		}
	})
}

// TestSuspendedMachine: timers stand still while a machine is suspended. Certificates that ended in
// the meantime are replaced as soon as something is heard of the cluster.
func TestSuspendedMachine(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		var slept atomic.Int64
		cfg := n.cfg
		cfg.Now = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
		n.stop()
		n.run(cfg)
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		cert := n.settled(t).Grants[0].Serial
		time.Sleep(time.Second)
		w.mu.Lock()
		w.ahead = 40 * 24 * time.Hour
		slept.Store(int64(w.ahead))
		w.mu.Unlock()
		n.Look()
		time.Sleep(time.Second)
		if g := n.Report().Grants[0]; g.Serial == cert || g.Problem != "" {
			t.Errorf("after a second: %+v", g)
		}
	})
}

// TestDamage: what others do to the files is put right.
func TestDamage(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { before(w) })
		n.settled(t)
		n.d.mu.Lock()
		n.d.files["db"][grants.KeyFile], n.d.files["app"][grants.SecretFile] = []byte("?"), []byte("?")
		n.d.damaged["db"], n.d.damaged["app"] = true, true
		delete(n.d.files, "web")
		n.d.mu.Unlock()
		time.Sleep(recheckInterval + time.Minute)
		n.d.whole(t)
		if n.d.file("app", grants.SecretFile) != "old" || n.d.file("web", grants.CertFile) == "" {
			t.Errorf("%q, %q", n.d.file("app", grants.SecretFile), n.d.file("web", grants.CertFile))
		}
	})
}

// TestMend: when Mend returns, the files are right, though the map says nothing new.
func TestMend(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		n.settled(t)
		n.d.mu.Lock()
		n.d.damaged["db"] = true
		n.d.mu.Unlock()
		if err := n.Mend(t.Context()); err != nil || len(n.d.Problems("db", "")) > 0 {
			t.Errorf("%v, %v", err, n.d.Problems("db", ""))
		}
	})
}
