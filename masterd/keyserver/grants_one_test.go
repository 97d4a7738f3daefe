package keyserver

import (
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/pki/services"
)

// An authority that cannot issue keeps only its own grants from their certificates.
func TestOneGrantFailsAlone(t *testing.T) {
	g := newGrantee(t)
	early, err := services.NewRoot("unborn", "lab.test", g.o.lab.Now.Add(48*time.Hour)) // by a wrong clock
	if err != nil {
		t.Fatal(err)
	}
	key, err := early.MarshalKey()
	if err != nil {
		t.Fatal(err)
	}
	config := grants.Config{Authorities: []string{"services", "unborn"}, Grants: slices.Clone(g.o.lab.S.Grants.Config.Grants)}
	moved := *config.Grants[0].Certificate
	moved.Authority, config.Grants[0].Certificate = "unborn", &moved
	g.o.lab.Do(state.KindGrants, state.GrantsChange{
		Text: "2", Was: cluster.DigestOf([]byte("1")), Config: config, New: []state.NewRoot{{Authority: "unborn", Cert: early.Cert.Raw, Key: key}},
	})
	both, _ := g.request("db", "web")
	if ders, issued := g.mustIssue(both); len(ders) != 2 || len(ders[0]) > 0 || len(ders[1]) == 0 || len(issued) != 1 {
		t.Errorf("%d certificates, issued %v", len(ders), issued)
	}
	alone, _ := g.request("db")
	if _, _, err := g.issue(alone); err == nil {
		t.Error("the node does not learn why")
	}
}
