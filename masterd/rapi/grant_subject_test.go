package rapi_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// kubelets is a description whose next line is 5.
const kubelets = "[authority.kube]\n[grant.kubelet]\nto = ['all']\ncertificate = 'kube'\n"

func newSubjectBench(t *testing.T) *bench {
	t.Helper()
	b := newGrantsBench(t)
	return b
}

// wantRefusedGrants checks that the command and its dry run refuse a description alike.
func (b *bench) wantRefusedGrants(text string, status int, want string) {
	b.t.Helper()
	before := b.state()
	for _, dry := range []bool{true, false} {
		body, _ := json.Marshal(wire.GrantsPut{Text: text, DryRun: dry})
		if e := b.refuse("PUT", "/2/grants", string(body), status); !strings.Contains(e.Message, want) || b.state() != before {
			b.t.Errorf("dry run %t: %q, want %q and no change", dry, e.Message, want)
		}
	}
}

func (b *bench) renameNode(i int, name string) {
	b.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(i), Name: new(cluster.Name(name))})
}

func wantWarning(t *testing.T, plan wire.GrantsPlan, want string) {
	t.Helper()
	if len(plan.Warnings) != 1 || !strings.Contains(plan.Warnings[0], want) {
		t.Errorf("warnings %q, want only %q", plan.Warnings, want)
	}
}

func TestApplyRefusesUnissuableSubjects(t *testing.T) {
	b := newSubjectBench(t)
	b.renameNode(3, "node2."+strings.Repeat("x", 50))
	b.wantRefusedGrants(kubelets+"common_name = 'system:node:{name}'", http.StatusUnprocessableEntity, "grants:5: grant.kubelet.common_name: for node node2.xxx")
	b.wantRefusedGrants(kubelets+"names = ['{short_name}']", http.StatusUnprocessableEntity, `grants:5: grant.kubelet.names: nodes node2.lab.test and node2.xxx`)
}

// TestUnissuableSubjectBlocksNoRevocation: after a rename, root is warned, and can take grants away.
func TestUnissuableSubjectBlocksNoRevocation(t *testing.T) {
	const text = kubelets + "common_name = 'system:node:{name}'\n"
	b := newSubjectBench(t)
	b.put(wire.GrantsPut{Text: text + "[grant.web]\nto = ['all']\ncertificate = 'kube'"})
	b.renameNode(3, strings.Repeat("x", 60))
	plan := b.put(wire.GrantsPut{Text: text})
	if len(plan.Nodes) != 3 || !slices.Equal(plan.Nodes[0].Removed, []string{"web"}) {
		t.Errorf("%+v", plan.Nodes)
	}
	wantWarning(t, plan, "xxx gets no certificate for grant kubelet")
	b.wantRefusedGrants(kubelets+"common_name = 'system:nodes:{name}'", http.StatusUnprocessableEntity, "the limit is 64")
}

func TestDryRunShowsChangedSubject(t *testing.T) {
	b := newSubjectBench(t)
	b.put(wire.GrantsPut{Text: kubelets})
	plan := b.put(wire.GrantsPut{Text: kubelets + "organizations = ['system:nodes']", DryRun: true})
	if len(plan.Nodes) != 3 || !slices.Equal(plan.Nodes[0].Changed, []string{"kubelet"}) {
		t.Errorf("%+v", plan.Nodes)
	}
}

func TestApplyWarnsOfUnknownPerson(t *testing.T) {
	plan := newSubjectBench(t).put(wire.GrantsPut{Text: strings.Replace(kubelets, "'all'", "'admin:alice'", 1)})
	if wantWarning(t, plan, "grant kubelet: there is no administrator alice"); len(plan.Nodes) > 0 {
		t.Errorf("nodes get a grant for people: %+v", plan.Nodes)
	}
}

// Only the certificate for the remote API lets a person fetch, with or without SSH keys.
func TestApplyKnowsWhoCanFetch(t *testing.T) {
	b, put := newSubjectBench(t), wire.GrantsPut{Text: strings.Replace(kubelets, "'all'", "'admin:alice'", 1), DryRun: true}
	b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{
		Name: "alice", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("alice")), NotAfter: b.Now().AddDate(1, 0, 0),
	})
	if plan := b.put(put); len(plan.Warnings) > 0 {
		t.Errorf("alice has a certificate: %q", plan.Warnings)
	}
	b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Until: b.Now().AddDate(1, 0, 0)}})
	b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "alice"})
	wantWarning(t, b.put(put), "alice has no certificate for the remote API")
}

func TestApplyWarnsOfKeptShortName(t *testing.T) {
	const text = "[grant.motd]\nto = ['all']\nfile = 'motd'\n"
	b := newSubjectBench(t)
	b.want("PUT", "/2/grants/values/file/motd", valueBody("{short_name}"), new(wire.GrantsPlan))
	wantWarning(t, b.put(wire.GrantsPut{Text: text}), "add templates = true")
	if plan := b.put(wire.GrantsPut{Text: text + "templates = true"}); len(plan.Warnings) > 0 || len(plan.Nodes) != 3 {
		t.Errorf("%+v", plan)
	}
}
