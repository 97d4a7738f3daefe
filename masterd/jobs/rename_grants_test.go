package jobs

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// TestRenameNamesGrants: the dry run and the command warn of grants that depend on the name.
func TestRenameNamesGrants(t *testing.T) {
	w := newWorld(t, 3, 1)
	w.describe(grants.Config{Grants: []grants.Grant{
		{Name: "both", To: []string{"node:db.lab.test", "node:node3.lab.test"}, Secret: "s"},
		{Name: "new", To: []string{"node:db.lab.test"}, Secret: "s"},
		{Name: "old", To: []string{"node:node3.lab.test"}, Secret: "s"},
	}})
	for _, dry := range []string{"true", "false"} {
		log := logOf(w.finish(w.submit(`{"OP_ID":"OP_NODE_RENAME","node_name":"node3","new_name":"db.lab.test","dry_run":` + dry + `}`)))
		for _, want := range []string{"WARNING: node node3.lab.test: with the new name, it loses these grants and their files: old.", "it gets these grants: new"} {
			if !strings.Contains(log, want) {
				t.Errorf("dry run %s: no %q in %s", dry, want, log)
			}
		}
	}
}

// TestOnlineOverRAPIWarnsOfGrants: commands print warnings also without a terminal.
func TestOnlineOverRAPIWarnsOfGrants(t *testing.T) {
	w := newWorld(t, 4, 3)
	w.grant()
	w.finish(w.submit(modify(4, `"offline":true,"rapi":true`)))
	log := logOf(w.finish(w.submit(modify(4, `"offline":false,"rapi":true`))))
	if !strings.Contains(log, " - WARNING: node node4.lab.test: gets this only after root on the master has confirmed it: grants all") {
		t.Error(log)
	}
}

// TestNewAuthorityWarnsOfWorkstations, if the remote API has any clients.
func TestNewAuthorityWarnsOfWorkstations(t *testing.T) {
	w := newWorld(t, 1, 1)
	for _, clients := range []bool{false, true} {
		log := logOf(w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_cluster_certificate":true}`)))
		if strings.Contains(log, "node/ca.pem") != clients {
			t.Errorf("clients %t: %s", clients, log)
		}
		w.do(state.KindRAPIUser, state.RAPIUserChange{Name: "u", Permission: cluster.PermissionRead, Hash: cluster.NewSecret(make([]byte, 60))})
	}
}

func TestRenameWarnsOfLongSubject(t *testing.T) {
	w := newWorld(t, 3, 1)
	config, err := grants.Parse("f", "[authority.ca]\n[grant.kubelet]\nto = ['all']\ncertificate = 'ca'\ncommon_name = 'system:node:{name}'")
	if err != nil {
		t.Fatal(err)
	}
	w.describe(*config)
	log := logOf(w.finish(w.submit(`{"OP_ID":"OP_NODE_RENAME","node_name":"node3","new_name":"` + strings.Repeat("a", 60) + `.test","dry_run":true}`)))
	if !strings.Contains(log, "node node3.lab.test: with the new name, it gets no further certificate for grant kubelet: grant.kubelet.common_name") {
		t.Error(log)
	}
}
