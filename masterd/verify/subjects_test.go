package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestUnissuableCertificate: a tag gave the node a grant whose subject is too long with its name.
func TestUnissuableCertificate(t *testing.T) {
	f := newGranted(t)
	text := "[authority.services]\n[grant.long]\nto = ['tag:long']\ncertificate = 'services'\ncommon_name = '" + strings.Repeat("x", 60) + "{name}'"
	config, err := grants.Parse("f", text)
	if err != nil {
		t.Fatal(err)
	}
	f.lab.Do(state.KindGrants, state.GrantsChange{Text: text, Config: *config, Was: cluster.DigestOf([]byte("text"))})
	f.put(state.ValueSecret, "token", "")
	f.put(state.ValueFile, "hosts", "")
	f.lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), AddTags: []string{"long"}})
	f.publish()
	f.check("too long", "ERROR:ENODEGRANT:node:node4.lab.test:grant long: it can get no certificate: grant.long.common_name", "grants edit", RepairNone)
}
