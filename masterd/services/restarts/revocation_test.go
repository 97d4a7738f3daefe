package restarts

import (
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

func TestRevocationNeedsNewerStartOrCertificate(t *testing.T) {
	issued := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	earlier, later, one := issued.Add(-time.Hour), issued.Add(time.Hour), make([]state.Revoked, 1)
	for name, c := range map[string]struct {
		authority state.GrantAuthority
		started   []grants.Part
		want      grants.Evidence
	}{
		"nothing revoked":   {state.GrantAuthority{Updated: later}, nil, grants.EvidenceConfirmed},
		"revoked since":     {state.GrantAuthority{Revoked: one, LastRevoked: later}, nil, grants.EvidenceUnconfirmed},
		"older level":       {state.GrantAuthority{Revoked: one, Updated: issued}, nil, grants.EvidenceUnconfirmed},
		"newer certificate": {state.GrantAuthority{Revoked: one, LastRevoked: earlier, Updated: later}, nil, grants.EvidenceConfirmed},
		"newer start":       {state.GrantAuthority{Revoked: one, LastRevoked: later}, []grants.Part{grants.PartCRL}, grants.EvidenceConfirmed},
	} {
		c.authority.Name = "tls"
		g, n := &state.Grants{Authorities: []state.GrantAuthority{c.authority}}, &state.Node{Issued: &state.Issued{Number: 1, Time: issued}}
		serial := grants.SerialOf(n.UUID, 0, 1, "web").String()
		s := Service{n, &grants.Item{Name: "web", Reload: "a.service", Check: "localhost:443", Certificate: &grants.Certificate{Authority: "tls"}}, &rpc.GrantsReport{
			Grants:   []rpc.GrantReport{{Name: "web", Serial: serial, Presented: serial}},
			Services: []rpc.ServiceReport{{Unit: "a.service", Confirmed: map[string][]grants.Part{"web": append(c.started, grants.PartRoots)}}},
		}}
		if got, remarks := s.JudgeEvidence(g), s.ListFindings(g); got != c.want || (len(remarks) == 0) != (got == grants.EvidenceConfirmed) {
			t.Errorf("%s: %s with the remarks %v, want %s", name, got, remarks, c.want)
		}
	}
}

func TestServerWithoutClientAuthNeedsNoRevocationList(t *testing.T) {
	issued := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	g := &state.Grants{Authorities: []state.GrantAuthority{{Name: "tls", Revoked: make([]state.Revoked, 1), LastRevoked: issued.Add(time.Hour)}}}
	n := &state.Node{Issued: &state.Issued{Number: 1, Time: issued}}
	serial := grants.SerialOf(n.UUID, 0, 1, "web").String()

	server, both := []string{grants.UseServer}, []string{grants.UseClient, grants.UseServer}
	for name, c := range map[string]struct {
		use          []string
		noClientAuth bool
		want         grants.Evidence
	}{
		"asks for none":    {server, true, grants.EvidenceConfirmed},
		"asks for one":     {server, false, grants.EvidenceUnconfirmed},
		"is also a client": {both, true, grants.EvidenceUnconfirmed},
	} {
		item := &grants.Item{Name: "web", Reload: "a.service", Check: "localhost:443", Certificate: &grants.Certificate{Authority: "tls", Use: c.use}}
		s := Service{n, item, &rpc.GrantsReport{
			Grants:   []rpc.GrantReport{{Name: "web", Serial: serial, Presented: serial}},
			Roots:    []rpc.RootsReport{{Grant: "web", NoClientAuth: c.noClientAuth}},
			Services: []rpc.ServiceReport{{Unit: "a.service", Confirmed: map[string][]grants.Part{"web": {grants.PartRoots}}}},
		}}
		if got, remarks := s.JudgeEvidence(g), s.ListFindings(g); got != c.want || (len(remarks) == 0) != (got == grants.EvidenceConfirmed) {
			t.Errorf("%s: %s with the remarks %v, want %s", name, got, remarks, c.want)
		}
	}
}

func TestHandshakeDoesNotConfirmUnitOfUnknownState(t *testing.T) {
	g := &state.Grants{Authorities: []state.GrantAuthority{{Name: "tls"}}}
	n := &state.Node{Issued: &state.Issued{Number: 1}}
	serial := grants.SerialOf(n.UUID, 0, 1, "web").String()
	certificate := &grants.Certificate{Authority: "tls", Use: []string{grants.UseServer}}

	for unitState, want := range map[rpc.ServiceState]grants.Evidence{
		rpc.ServiceActive:  grants.EvidenceConfirmed,
		rpc.ServiceUnknown: grants.EvidenceUnconfirmed,
	} {
		s := Service{n, &grants.Item{Name: "web", Reload: "a.service", Check: "localhost:443", Certificate: certificate}, &rpc.GrantsReport{
			Grants:   []rpc.GrantReport{{Name: "web", Serial: serial, Presented: serial}},
			Roots:    []rpc.RootsReport{{Grant: "web", NoClientAuth: true}},
			Services: []rpc.ServiceReport{{Unit: "a.service", State: unitState}},
		}}
		if got, remarks := s.JudgeEvidence(g), s.ListFindings(g); got != want || (len(remarks) == 0) != (got == grants.EvidenceConfirmed) {
			t.Errorf("%s: got %s with the remarks %v, want %s", unitState, got, remarks, want)
		}
	}
}
