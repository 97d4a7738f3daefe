package keyserver

import (
	"crypto/x509"
	"encoding/json"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

const identities = `[authority.services]
[grant.kubelet]
to = ["tag:db"]
certificate = "services"
common_name = "system:node:{short_name}"
organizations = ["system:nodes"]
[grant.web]
to = ["all"]
certificate = "services"
`

// newKubelet returns node 2 with the grants of identities. Node 3 has only web.
func newKubelet(t *testing.T) *grantee {
	t.Helper()
	g := newGrantee(t)
	config, err := grants.Parse("f", identities)
	if err != nil {
		t.Fatal(err)
	}
	g.o.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
	g.o.lab.Do(state.KindGrants, state.GrantsChange{Text: identities, Config: *config, Was: cluster.DigestOf([]byte(g.o.lab.S.GrantsText()))})
	return g
}

// wantKubelet checks which node the next certificate for kubelet names.
func (g *grantee) wantKubelet(short string) {
	g.t.Helper()
	req, _ := g.request("kubelet")
	ders, _ := g.mustIssue(req)
	cert, err := x509.ParseCertificate(ders[0])
	if err != nil {
		g.t.Fatal(err)
	}
	if got := cert.Subject.String(); got != "CN=system:node:"+short+",O=system:nodes" {
		g.t.Errorf("subject %s, want that of %s", got, short)
	}
}

// wantNoKubelet checks that the node gets web, and that kubelet is refused without a commit.
func (g *grantee) wantNoKubelet(why string) {
	g.t.Helper()
	commits := len(g.o.calls)
	req, _ := g.request("kubelet")
	if _, _, err := g.issue(req); err == nil || !strings.Contains(err.Error(), why) || len(g.o.calls) != commits {
		g.t.Errorf("%v, with %d commits; want %q", err, len(g.o.calls)-commits, why)
	}
	names := []string{"web"}
	if g.o.lab.S.GrantsOf(g.n).Item("kubelet") != nil {
		names = append(names, "kubelet")
	}
	req, _ = g.request(names...)
	if _, issued := g.mustIssue(req); len(issued) != 1 || issued["web"] == (grants.Serial{}) {
		g.t.Errorf("issued %v", issued)
	}
}

// TestG10RAPICannotChangeSubject: neither by a rename, nor by a tag, nor by the short name of
// another node. Even if root confirms the namesake, two nodes do not get one subject.
func TestG10RAPICannotChangeSubject(t *testing.T) {
	g := newKubelet(t)
	lab, second, third := g.o.lab, statetest.ID(2), statetest.ID(3)
	op := json.RawMessage(`{"OP_ID":"X","rapi":true}`)
	remote := &state.JobUpdate{ID: lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{op}, Summary: []string{"X"}}).JobID}
	lab.Do(state.KindNodeAddress, state.NodeAddress{Node: second, Name: new(cluster.Name("boss.lab.test")), Job: remote})
	g.wantKubelet("node2")
	g.tag("unrelated") // root's change confirms only itself
	g.wantKubelet("node2")

	g.n = third
	lab.Do(state.KindNodeAddress, state.NodeAddress{Node: third, Name: new(cluster.Name("node2.other.test")), Job: remote})
	lab.Do(state.KindNodeChange, state.NodeChange{Node: third, AddTags: []string{"db"}, Job: remote})
	g.wantNoKubelet("gets no certificate for a grant")
	g.n = second
	g.wantKubelet("node2") // nor is its renewal blocked

	g.n = third
	lab.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{third}})
	g.wantNoKubelet(`nodes node2.other.test and node2.lab.test would both be "system:node:node2"`)
}

func TestLongSubjectIsNotIssued(t *testing.T) {
	g := newKubelet(t)
	g.o.lab.Do(state.KindNodeAddress, state.NodeAddress{Node: g.n, Name: new(cluster.Name(strings.Repeat("a", 53) + ".test"))})
	g.wantNoKubelet("has 65 characters, the limit is 64")
	g.o.lab.Do(state.KindNodeAddress, state.NodeAddress{Node: g.n, Name: new(cluster.Name(strings.Repeat("a", 52) + ".test"))})
	g.wantKubelet(strings.Repeat("a", 52))
}
