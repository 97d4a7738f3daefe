package rotation

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// newHandshake returns a phase with real roots, whose files the node has. Its server presents the
// current certificate, and names some of the roots old, new and foreign.
func newHandshake(t *testing.T, phase int, named string) (Input, restarts.Service) {
	l := newLab(t, grants.RenewAutomatic, []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire}[:phase]...)
	certs, id := map[string]*x509.Certificate{}, statetest.ID(1)
	for name, authority := range map[string]string{"old": "tls", "new": "tls", "foreign": "tlz"} {
		root, err := MakeRoot(l.S, authority, l.Now)
		if err != nil {
			t.Fatal(err)
		}
		certs[name] = root.Cert
	}
	files, roots := rpc.RootsReport{Grant: "web", Issuer: cluster.DigestOf(certs["new"].Raw)}, l.S.Grants.Authority("tls").Roots
	for i := range roots {
		roots[i].Cert = certs[string(roots[i].Cert)].Raw
		files.Trusted = append(files.Trusted, cluster.DigestOf(roots[i].Cert))
	}
	for name := range strings.FieldsSeq(named) {
		files.Requested = append(files.Requested, certs[name].RawSubject)
	}
	item := l.S.GrantsOf(id).Item("web")
	item.Check = "localhost:443"
	in := makeInput(l, func(r *rpc.GrantsReport) {
		r.Grants[0].Serial, r.Grants[0].Presented = "01", "01"
		r.Roots, r.Services = []rpc.RootsReport{files}, []rpc.ServiceReport{{Unit: unit, State: rpc.ServiceActive}}
	})
	return in, restarts.Service{Node: l.S.Node(id), Item: item, Report: in.Answers[id].Report}
}

func TestCertificateRequestDecidesTrustAndDrop(t *testing.T) {
	for _, c := range []struct {
		phase    int
		named    string
		unopened rpc.UnopenedState
		plan     string
		evidence grants.Evidence
	}{
		{1, "old new", "", state.AuthoritiesSwitch, grants.EvidenceConfirmed},
		{1, "old new", rpc.UnopenedStale, state.AuthoritiesSwitch, grants.EvidenceConfirmed},
		{1, "old", rpc.UnopenedUnconfirmed, "failed", grants.EvidenceFailed},
		{1, "old", rpc.UnopenedLoading, "pending", grants.EvidenceUnconfirmed},
		{1, "foreign", "", state.AuthoritiesSwitch, grants.EvidenceUnconfirmed},
		{1, "", rpc.UnopenedStale, "failed", grants.EvidenceFailed},
		{3, "old new", "", "failed", grants.EvidenceFailed},
		{3, "old", "", "failed", grants.EvidenceFailed},
		{3, "new foreign", "", state.AuthoritiesFinish, grants.EvidenceConfirmed},
		{3, "", "", state.AuthoritiesFinish, grants.EvidenceUnconfirmed},
	} {
		in, s := newHandshake(t, c.phase, c.named)
		s.Report.Services[0].Unopened = []rpc.UnopenedPart{{Grant: "web", Part: grants.PartRoots, State: c.unopened}}
		if plan, evidence := summarizePlan(MakePlan(in)), s.JudgeEvidence(in.State.Grants); plan != c.plan || evidence != c.evidence {
			t.Errorf("%+v: got %s and %s", c, plan, evidence)
		}
	}
}

// A server that asks for no client certificate does not need ca.pem, unless it may also be a client.
func TestServerWithoutClientAuthNeedsNoRoots(t *testing.T) {
	server, both := []string{grants.UseServer}, []string{grants.UseClient, grants.UseServer}
	for name, c := range map[string]struct {
		use          []string
		presented    string
		noClientAuth bool
		want         grants.Evidence
	}{
		"asks for none":                {server, "01", true, grants.EvidenceConfirmed},
		"asks, or the node is too old": {server, "01", false, grants.EvidenceUnconfirmed},
		"is also a client":             {both, "01", true, grants.EvidenceUnconfirmed},
		"another server has the port":  {server, "ff", true, grants.EvidenceUnconfirmed},
	} {
		for _, phase := range []int{1, 3} {
			in, s := newHandshake(t, phase, "")
			s.Item.Certificate.Use = c.use
			s.Report.Grants[0].Presented = c.presented
			s.Report.Roots[0].NoClientAuth = c.noClientAuth

			isProvable := slices.Contains(s.ListProvable(in.State.Grants), grants.PartRoots)
			if got := s.JudgeEvidence(in.State.Grants); got != c.want || isProvable != (c.want == grants.EvidenceConfirmed) {
				t.Errorf("%s, phase %d: got %s (provable: %v), want %s", name, phase, got, isProvable, c.want)
			}
		}
	}
}

func TestRotationConfirmsServerWithoutClientAuth(t *testing.T) {
	for noClientAuth, want := range map[bool]progress{true: confirmed, false: unconfirmed} {
		for steps, phase := range map[int]grants.Phase{1: grants.PhaseTrust, 3: grants.PhaseDrop} {
			in, s := newHandshake(t, steps, "")
			s.Item.Certificate.Use = []string{grants.UseServer}
			s.Report.Roots[0].NoClientAuth = noClientAuth

			c := &caRotation{GrantAuthority: in.State.Grants.Authority("tls"), in: &in, phase: phase}
			if got := c.judgeEvidence(service{node: s.Node, item: s.Item, progress: confirmed}, s.Report); got.progress != want {
				t.Errorf("NoClientAuth %t, phase %s: got progress %d, want %d", noClientAuth, phase, got.progress, want)
			}
		}
	}
}

func TestPortOfAnotherUnitGivesEvidence(t *testing.T) {
	in, s := newHandshake(t, 1, "old")
	s.Report.Services[0].State = rpc.ServiceStopped
	if plan, parts := summarizePlan(MakePlan(in)), s.ListProvable(in.State.Grants); plan != "failed" || len(parts) != 2 {
		t.Errorf("the plan is %s, and the service can confirm %v", plan, parts)
	}
}

func TestSilentPortLiftsNoHold(t *testing.T) {
	in, s := newHandshake(t, 1, "old")
	was := s.IsRefuted(in.State.Grants, false)
	s.Report.Grants[0] = rpc.GrantReport{Name: "web", Serial: "01", Unchecked: "timeout", Unanswered: true}
	in.Refuted = map[cluster.NodeID][]string{s.Node.UUID: {"web"}}
	if p := MakePlan(in); !s.IsRefuted(in.State.Grants, was) || p.Change != nil {
		t.Errorf("the hold has ended: %+v", p)
	}
	s.Report.Services[0].Confirmed = map[string][]grants.Part{"web": restarts.ListParts(s.Item)}
	if s.IsRefuted(in.State.Grants, was) || s.JudgeEvidence(in.State.Grants) != grants.EvidenceUnconfirmed {
		t.Error("after a restart, the service must hold nothing, and be unconfirmed until its port answers")
	}
}

func TestStuckRotationGivesTheRemedyFirst(t *testing.T) {
	steps := []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire}
	for phase := range steps {
		l, id := newLab(t, grants.RenewAutomatic, steps[:phase+1]...), statetest.ID(1)
		in := makeInput(l, withUnit(rpc.UnitReport{Problem: "exit status 1"}))
		for want, answer := range map[string]Answer{
			"journalctl --lines=20 --unit=" + unit: in.Answers[id],
			"systemctl restart rolekey-noded":      {Silent: true},
			"journalctl -u rolekey-noded":          {Silent: true, Missed: maxMissed},
		} {
			in.Answers[id] = answer
			r := MakePlan(in).Rotations[0]
			if r.ListRemedies()[0].Command != want || strings.Contains(r.DescribeRemedy(), "wait") || strings.Contains(r.String(), "automatically") {
				t.Errorf("want %s first: %s", want, r)
			}
		}
		in.Answers[id] = Answer{Silent: true, Missed: 1}
		if r := MakePlan(in).Rotations[0]; r.IsStuck() || strings.Contains(r.String(), "not answer") || strings.Contains(r.String(), "offline") {
			t.Errorf("a slow node: %s", r)
		}
	}
}
