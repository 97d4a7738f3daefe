package services

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/rpc"
)

// answer is a good answer of the master, and what the map says about it.
func answer(t *testing.T) (rpc.GrantsReply, Want) {
	t.Helper()
	w := newWorld(t)
	w.values["token"], w.values["hosts"] = "hush", "{name}"
	w.grants = []grants.Grant{certGrant("db"), {Name: "app", Secret: "token"}, {Name: "list", File: "hosts"}}
	w.change(nil)
	r, err := w.Grants(t.Context(), w.want.Master, rpc.GrantsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return r, w.want
}

func take(r rpc.GrantsReply, want *Want) (*known, error) {
	k := &known{List: r.List, Trust: r.Trust, CRLs: r.CRLs}
	return k, k.complete(self, want)
}

// TestAnswerIsChecked: nothing in an answer may differ from the map, or be of another node.
func TestAnswerIsChecked(t *testing.T) {
	good, want := answer(t)
	if _, err := take(overTheWire(t, good), &want); err != nil {
		t.Fatal(err)
	}
	for what, change := range map[string]func(*rpc.GrantsReply){
		"another node":         func(r *rpc.GrantsReply) { r.List.Node[0]++ },
		"another incarnation":  func(r *rpc.GrantsReply) { r.List.Incarnation++ },
		"a grant more":         func(r *rpc.GrantsReply) { r.List.Items = append(r.List.Items, &grants.Item{Name: "z"}) },
		"a grant less":         func(r *rpc.GrantsReply) { r.List.Items = r.List.Items[1:] },
		"no grant":             func(r *rpc.GrantsReply) { r.List.Items[0] = nil },
		"another unit":         func(r *rpc.GrantsReply) { r.List.Items[1].Reload = "ssh.service" },
		"a revocation less":    func(r *rpc.GrantsReply) { r.Trust.Authorities[0].Revoked.Number++ },
		"no authority":         func(r *rpc.GrantsReply) { r.Trust.Authorities = nil },
		"no list":              func(r *rpc.GrantsReply) { r.CRLs = nil },
		"no list for a root":   func(r *rpc.GrantsReply) { r.CRLs[0].Lists = nil },
		"a list that is wrong": func(r *rpc.GrantsReply) { l := r.CRLs[0].Lists[0]; l[len(l)-1]++ },
	} {
		r := overTheWire(t, good)
		change(&r)
		if _, err := take(r, &want); err == nil {
			t.Errorf("%s: accepted", what)
		}
	}
}

// TestG10NamesAreNames: even if the map says so, no name becomes a path or an option.
func TestG10NamesAreNames(t *testing.T) {
	for what, change := range map[string]func(*grants.Item){
		"a path":         func(i *grants.Item) { i.Name = "../x" },
		"a file outside": func(i *grants.Item) { i.File = "../../etc/passwd" },
		"an option":      func(i *grants.Item) { i.Reload = "--root=x.service" },
		"a target":       func(i *grants.Item) { i.Restart = "reboot.target" },
		"nothing in it":  func(i *grants.Item) { i.File = "" },
		"two lines":      func(i *grants.Item) { i.Group = "a\nb" },
	} {
		r, want := answer(t)
		change(r.List.Items[2])
		for _, i := range r.List.Items {
			i.Sealed()
		}
		want.List = r.List.Digest()
		if _, err := take(r, &want); err == nil || errors.Is(err, errOtherMap) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// FuzzAnswer: whatever the master answers, and whatever the map says, noded goes on, and plans
// only files with good names.
func FuzzAnswer(f *testing.F) {
	f.Add([]byte(`{}`))
	f.Add([]byte(`{"list":{"items":[null]}}`))
	f.Add([]byte(`{"list":{"items":[{"name":"a","certificate":{"authority":"ca"}}]},"trust":{"authorities":[{"name":"ca","roots":[""]}]},"crls":[{"lists":[""]}]}`))
	f.Add([]byte(`{"list":{"node":"01000000-0000-0000-0000-000000000000","incarnation":1,"items":[{"name":"a","file":"b","value":"` + strings.Repeat("0", 63) + `1"}]}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var r rpc.GrantsReply
		if json.Unmarshal(text, &r) != nil {
			return
		}
		k := &known{List: r.List, Trust: r.Trust, CRLs: r.CRLs}
		if k.complete(self, nil) != nil {
			return
		}
		disk, values := map[string]held{}, map[cluster.Digest][]byte{}
		for _, i := range k.List.Items {
			disk[i.Name], values[i.Value] = held{files: map[string][]byte{grants.CertFile: text}}, text
		}
		if _, err := k.cut(disk); err != nil {
			t.Error(err)
		}
		for _, c := range k.plan(disk, values, time.Now()).values {
			for name := range c.files {
				if grants.CheckName(name) != nil {
					t.Errorf("a file %q", name)
				}
			}
		}
	})
}

// TestFilesThatCannotBeMade replace none that a service has.
func TestFilesThatCannotBeMade(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		java := certGrant("db")
		java.Certificate.PKCS12 = true
		w.change(func() { w.grants = []grants.Grant{java} })
		n.settled(t)
		files, _ := n.d.Files("db")
		n.stop()
		a := &n.known.Trust.Authorities[0]
		a.Roots = append(a.Roots, []byte("no certificate"))
		c, err := n.known.cut(map[string]held{"db": {files: files}})
		if err == nil || len(c.revise)+len(c.lost) > 0 {
			t.Errorf("%v, and %d changes", err, len(c.revise)+len(c.lost))
		}
	})
}

// TestPlanAsksForWhatIsMissing: two grants of one secret, of which one has it, need it again.
func TestPlanAsksForWhatIsMissing(t *testing.T) {
	r, want := answer(t)
	k, err := take(r, &want)
	if err != nil {
		t.Fatal(err)
	}
	i := k.List.Items[0]
	had := k.madeOf(i)
	had.Sum = cluster.DigestOf([]byte("hush"))
	disk := map[string]held{"app": {files: map[string][]byte{grants.SecretFile: []byte("hush")}, made: had}}
	p := k.plan(disk, nil, time.Now())
	if !slices.Equal(p.absent, []cluster.Digest{k.List.Items[2].Value}) || len(p.values) > 0 || len(p.due) != 1 {
		t.Errorf("absent %v, values %d, due %d", p.absent, len(p.values), len(p.due))
	}
	if have := valuesOf(map[string]made{"app": k.madeOf(i), "other": {}}, nil); !slices.Equal(have, []cluster.Digest{i.Value}) {
		t.Errorf("have %v", have)
	}
}
