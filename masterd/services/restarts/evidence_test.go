package restarts

import (
	"fmt"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

//testsum:norace the package starts no goroutines

// TestCheckSpeaksOnlyForTheCertificate: the disk has issue 2, and the unit has opened no file.
func TestCheckSpeaksOnlyForTheCertificate(t *testing.T) {
	n := &state.Node{Issued: &state.Issued{Number: 3}}
	serial := func(grant string, issue uint64) string { return grants.SerialOf(n.UUID, 0, issue, grant).String() }
	unit := rpc.ServiceReport{Unit: "a.service"}
	for _, part := range []grants.Part{grants.PartRoots, grants.PartCertificate} {
		unit.Unopened = append(unit.Unopened, rpc.UnopenedPart{Grant: "web", Part: part, State: rpc.UnopenedUnconfirmed})
	}
	for presented, want := range map[string]string{
		serial("web", 1):  "earlier-certificate, ca.pem and cert.pem",
		serial("web", 2):  "reload-unconfirmed, ca.pem",
		serial("web", 3):  "reload-unconfirmed, ca.pem",
		serial("mail", 1): "cannot-check, ca.pem and cert.pem",
	} {
		s := Service{n, &grants.Item{Name: "web", Reload: unit.Unit, Check: "localhost:443", Certificate: &grants.Certificate{Authority: "tls"}}, &rpc.GrantsReport{
			Grants: []rpc.GrantReport{{Name: "web", Serial: serial("web", 2), Presented: presented}}, Services: []rpc.ServiceReport{unit},
		}}
		if got := fmt.Sprintf("%s, %s", s.ListFindings(new(state.Grants))[0].Code, s.NameUnopened(new(state.Grants), rpc.UnopenedUnconfirmed)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
