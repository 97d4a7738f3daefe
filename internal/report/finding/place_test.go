package finding

import (
	"strings"
	"testing"
)

func TestCommandsArePrintedWhereTheyWork(t *testing.T) {
	api := Reader{Options: []string{"--profile", "p"}, Route: Route{Way: WayAPI}}
	via := Reader{Options: []string{"--via", "n1"}, Route: Route{Way: WaySSH}}
	strict, beside := api, via
	strict.Route.BarsPromotion = true
	strict.Route.BarsHandover = true
	beside.Route.BesideGaneti = true

	const offline, ownCertificate = "gnt-node modify --offline=yes --auto-promote n2", "gnt-cluster renew-crypto --rapi-certificate FILE"
	edit, status := RunInCluster("gnt-cluster grants edit"), RunInCluster("gnt-cluster grants status")
	for _, c := range []struct {
		reader   Reader
		remedies []Remedy
		want     string
	}{
		{api, []Remedy{RunInCluster(offline)}, "Run: " + offline + " --profile p"},
		{strict, []Remedy{RunInCluster(offline)}, "On the master: " + offline},
		{strict, []Remedy{RunInCluster("gnt-cluster master-failover --to n2")}, "On the master: gnt-cluster master-failover --to n2"},
		{api, []Remedy{RunInCluster("rolekey node modify --master-capable=yes n2")}, "On the master: rolekey node modify --master-capable=yes n2"},
		{api, []Remedy{edit, status.WithCondition("then")}, "On the master: gnt-cluster grants edit Then, on the master: gnt-cluster grants status"},
		{api, []Remedy{edit, status.WithCondition("or")}, "On the master: gnt-cluster grants edit Or: gnt-cluster grants status --profile p"},
		{via, []Remedy{edit}, "Run: gnt-cluster grants edit --via n1"},
		{via, []Remedy{RunInCluster(ownCertificate)}, "On the master: " + ownCertificate},
		{beside, []Remedy{RunInCluster(ownCertificate)}, "On the master: rolekey cluster renew-crypto --rapi-certificate FILE"},
		{beside, []Remedy{RunOnNode("n2", "gnt-cluster backup FILE")}, "On n2: rolekey cluster backup FILE"},
		{Reader{Master: "n1", Route: Route{Way: WayNone}}, []Remedy{status}, "On n1: gnt-cluster grants status"},
		{Reader{}, []Remedy{RunInCluster(ownCertificate)}, "Run: " + ownCertificate},
		{
			via, // as a job of release 0.8.0 has stored it
			[]Remedy{RunInCluster("gnt-cluster unlock n3")},
			"If you know that it is not stolen, on your workstation: gnt-cluster unlock n3 --identity FILE",
		},
	} {
		got := strings.Join(strings.Fields(strings.Join(c.reader.FormatRemedies(c.remedies), " ")), " ")
		if got != c.want {
			t.Errorf("route %+v:\n got %s\nwant %s", c.reader.Route, got, c.want)
		}
	}
}
