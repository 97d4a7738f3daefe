package services

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/pki/services"
	"rolekey/tests/harness/suite"
)

// events are what can happen to a cluster and to a node.
var events = map[string]func(r *rand.Rand, w *world, n *node){
	"other grants": func(r *rand.Rand, w *world, _ *node) {
		w.grants = slices.DeleteFunc([]grants.Grant{
			certGrant("db"), certGrant("web"), {Name: "app", Secret: "token"}, {Name: "app2", Secret: "token"}, {Name: "list", File: "hosts"},
		}, func(grants.Grant) bool { return r.IntN(3) == 0 })
	},
	"another kind": func(_ *rand.Rand, w *world, _ *node) {
		w.grants = []grants.Grant{{Name: "db", Secret: "token"}, certGrant("app"), {Name: "web", File: "hosts"}}
	},
	"trust and subjects": func(r *rand.Rand, w *world, _ *node) {
		w.grants = []grants.Grant{trustGrant("db"), trustGrant("app"), subjectGrant("web", "n:{short_name}", fmt.Sprint(r.IntN(2)))}
	},
	"no grants":    func(_ *rand.Rand, w *world, _ *node) { w.grants = nil },
	"a new value":  func(r *rand.Rand, w *world, _ *node) { w.values["token"] = fmt.Sprint(r.IntN(3)) },
	"no value":     func(_ *rand.Rand, w *world, _ *node) { delete(w.values, "token") },
	"another name": func(r *rand.Rand, w *world, _ *node) { w.name = cluster.Name(fmt.Sprintf("db%d.example", r.IntN(3))) },
	"a revocation": func(r *rand.Rand, w *world, _ *node) {
		rev := w.revoked["ca"]
		rev.Number++
		rev.Serials = []grants.Serial{{0x40, byte(r.IntN(256))}}
	},
	"another root": func(_ *rand.Rand, w *world, _ *node) {
		w.addRoot("ca")
		w.roots["ca"] = w.roots["ca"][len(w.roots["ca"])-2:]
		slices.Reverse(w.roots["ca"])
	},
	"no master":         func(_ *rand.Rand, w *world, _ *node) { w.down = true },
	"a master":          func(_ *rand.Rand, w *world, _ *node) { w.down = false },
	"another master":    func(r *rand.Rand, w *world, _ *node) { w.want.Master = cluster.NodeID{byte(1 + r.IntN(3))} },
	"a lost answer":     func(_ *rand.Rand, w *world, _ *node) { w.lose++ },
	"a disk that fails": func(r *rand.Rand, _ *world, n *node) { n.d.setStep(failing(r.IntN(20))) },
	"a good disk":       func(_ *rand.Rand, _ *world, n *node) { n.d.setStep(failing(-1)) },
}

// failing returns a disk on which a number of steps work, and then no more.
func failing(left int) func(string) error {
	return func(string) error {
		if left < 0 {
			return nil
		}
		if left == 0 {
			return errDisk
		}
		left--
		return nil
	}
}

// TestAnyHistory: whatever happens, the files of the node are in the end what the master grants,
// and pairs match at any moment.
func TestAnyHistory(t *testing.T) {
	suite.Require(t, suite.Slow)
	for seed := range uint64(25) {
		inTime(t, func(t *testing.T, w *world, n *node) {
			r := rand.New(rand.NewPCG(seed, 0))
			names := slices.Sorted(maps.Keys(events))
			w.change(func() { w.values["token"], w.values["hosts"] = "0", "{name}" })
			var history []string
			for range 20 {
				what := names[r.IntN(len(names))]
				history = append(history, what)
				w.change(func() { events[what](r, w, n) })
				time.Sleep(time.Duration(r.IntN(int(time.Minute))))
				if n.d.whole(t); r.IntN(5) == 0 {
					history = append(history, "a restart")
					n.start()
				}
			}
			n.d.setStep(failing(-1))
			w.change(func() { w.down, w.lose = false, 0 })
			n.settled(t)
			if wrong := n.differs(t); wrong != "" {
				t.Errorf("seed %d: %s after: %s", seed, wrong, strings.Join(history, ", "))
			}
		})
	}
}

// differs returns how the disk differs from what the master grants; "" if it does not.
func (n *node) differs(t *testing.T) string {
	t.Helper()
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	names, _ := n.d.Names()
	for _, i := range n.w.list().Items {
		files, _ := n.d.Files(i.Name)
		if i.LacksValue() {
			continue
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == i.Name })
		switch {
		case i.Secret != "" && string(files[grants.SecretFile]) != n.w.values["token"]:
			return "the secret of " + i.Name
		case i.File != "" && string(files["hosts"]) != string(n.w.name):
			return "the file of " + i.Name
		case i.Trust != "":
			if n.checkAuthorityFiles(t, i.Name); n.d.listFiles(i.Name) != trustFiles {
				return "the files of " + i.Name
			}
		case i.Certificate != nil:
			n.checkAuthorityFiles(t, i.Name)
			root := n.w.roots["ca"][0]
			p := readPair(files)
			q := services.RequestFor(n.w.list(), i)
			if p == nil || services.Check(p.cert.Raw, root.Cert.Raw, p.key.Public(), q, time.Now()) != nil {
				return "the certificate of " + i.Name
			}
			crl, err := root.CRL(*n.w.revoked["ca"], time.Time{})
			if err != nil || !strings.Contains(string(files[grants.CRLFile]), string(services.PEM(services.PEMCRL, crl))) {
				return "the revoked certificates of " + i.Name
			}
		}
	}
	if len(names) > 0 {
		return fmt.Sprintf("files of %v, which the node does not get,", names)
	}
	return ""
}
