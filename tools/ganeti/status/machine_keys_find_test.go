package status

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

var extra = ganetitest.MakeKey("extra")

type keyWorld struct{ *ganetitest.Cluster }

func (w keyWorld) getNode(i int) *ganetitest.Machine { return w.Machine(ganetitest.NameNode(i)) }

func (w keyWorld) findKeys(t *testing.T) MachineKeys {
	facts := map[cluster.Name]ganeti.Facts{}
	for name, m := range w.ListMachines() {
		if f, err := m.Inspect(t.Context()); err == nil {
			facts[name] = f
		}
	}
	return FindMachineKeys(t.Context(), w.Config, facts, w.ListMachines())
}

func TestFind(t *testing.T) {
	claim := func(w keyWorld, i, signedFor int) {
		w.getNode(i).Facts.Identities = []ganeti.Identity{ganetitest.MakeIdentity(ganetitest.NameNode(signedFor), extra, "id")}
		w.getNode(2).SiteLines = []string{extra}
	}
	for name, c := range map[string]struct {
		change func(w keyWorld)
		want   string
	}{
		"only keys that are retired":              {func(keyWorld) {}, ""},
		"a key that opens only its own node":      {func(w keyWorld) { claim(w, 2, 2) }, ""},
		"a regular node with a signature":         {func(w keyWorld) { claim(w, 4, 4) }, "in id on node4.example.com, and it is authorized in /etc/ssh/userkeys/root on node2.example.com"},
		"a regular node with another's signature": {func(w keyWorld) { claim(w, 4, 3) }, ""},
		"a candidate needs no signature":          {func(w keyWorld) { claim(w, 1, 3) }, "in id on node1.example.com"},
		"Ganeti's key in another file":            {func(w keyWorld) { w.getNode(2).SiteLines = []string{w.getNode(1).RootKey} }, "authorized in /etc/ssh/userkeys/root on node2"},
		"AuthorizedKeysCommand":                   {func(w keyWorld) { w.getNode(1).CommandKeys = []string{w.getNode(4).RootKey} }, "by AuthorizedKeysCommand"},
	} {
		t.Run(name, func(t *testing.T) {
			w := keyWorld{ganetitest.NewCluster(4, 3)}
			c.change(w)
			list := w.findKeys(t).ListFindings(w.Config.Master)
			if len(list) != min(len(c.want), 1) || len(list) > 0 && !strings.Contains(list[0].Text, c.want) {
				t.Errorf("found %+v, want %q", list, c.want)
			}
		})
	}
}

func TestUnprovedKeyIsNotChecked(t *testing.T) {
	w := keyWorld{ganetitest.NewCluster(4, 3)}
	node, id := w.getNode(4), ganetitest.MakeIdentity(ganetitest.NameNode(4), extra, "id_dsa")
	w.getNode(2).SiteLines = []string{extra}
	check := func(when string, wantKeys int) {
		t.Helper()
		r := w.findKeys(t)
		text := strings.Join(r.DescribeUnproved(), "")
		if len(r.ListFindings(w.Config.Master)) != wantKeys || !strings.Contains(text, "in id_dsa on node4") {
			t.Errorf("%s: got %+v, want %d keys, and id_dsa as not checked", when, r, wantKeys)
		}
	}

	id.Signature = []byte("of DSA")
	node.Facts.Identities = []ganeti.Identity{id}
	check("signed by an older release", 0)

	id.Signature = nil
	node.Facts.Identities, node.Facts.Unproved = []ganeti.Identity{id}, []string{id.File}
	check("not signed", 0)

	record := ganeti.Record{}.MakeSuccessor(w.Config, time.Now())
	record.MachineKeys = map[cluster.Name][]ganeti.Identity{node.Name: {id}}
	w.getNode(1).Facts.Record = record
	check("proved earlier", 1)
}
