package packages

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
)

// TestServicesLoadFiles: noded, within the limits of its unit, has the real systemd restart and
// reload services, and finds out what they have loaded.
func TestServicesLoadFiles(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	machines.OnSupported(t, func(t *testing.T, system machines.System) {
		deb := machines.Deb(t)
		s := system.Start(t, "node1", "node2", "node3")
		for _, m := range s.Machines {
			m.Install(t, deb)
			for name, service := range testServices {
				m.Write(t, "/etc/systemd/system/"+name+".service", "[Service]\n"+service+"\n[Install]\nWantedBy=multi-user.target\n", 0o644)
			}
			m.Must(t, "systemctl enable --now slow fragile deaf")
		}
		scenario.FoundCluster(t, s)
		_ = t.Run("in turn", func(t *testing.T) { checkRestartsInTurn(t, s) }) &&
			t.Run("dies", func(t *testing.T) { checkDeathByReload(t, s.Machines[0], s.Machines[1]) }) &&
			t.Run("cannot reload", func(t *testing.T) { checkStartConfirms(t, s.Machines[0], s.Machines[2]) })
	})
}

// testServices are units by name. slow tells systemd when it is ready, as etcd does. fragile ends
// a moment after its reload, as Debian's node_exporter does.
var testServices = map[string]string{
	"slow": `Type=notify
NotifyAccess=all
ExecStart=/bin/sh -c 'cat /var/lib/rolekey/grants/slow/secret >/run/slow; sleep 2; systemd-notify --ready; exec sleep infinity'`,
	"fragile": `ExecStart=/bin/sh -c 'trap "sleep 0.5; exit 0" HUP; sleep infinity & wait'
ExecReload=/bin/kill -HUP $MAINPID`,
	"deaf": "ExecStart=/bin/sleep infinity",
	"idle": "ExecStart=/bin/sleep infinity",
}

// applyGrant makes the secret token the only grant. The command must end with the code.
func applyGrant(t *testing.T, master *machines.Machine, code int, name, to, key string) {
	t.Helper()
	text := fmt.Sprintf("[grant.%s]\nto = [%q]\nsecret = \"token\"\n%s = \"%[1]s.service\"\n", name, to, key)
	master.Write(t, "/root/grants.toml", text, 0o600)
	master.Must(t, fmt.Sprintf("code=0; gnt-cluster grants apply /root/grants.toml || code=$?; [ $code = %d ]", code))
}

func checkRestartsInTurn(t *testing.T, s *machines.Set) {
	master := s.Machines[0]
	applyGrant(t, master, 0, "slow", "all", "restart")
	master.Must(t, "gnt-cluster secret set token", "first")
	type start struct{ began, ready int64 } // the machines share the monotonic clock
	var starts []start
	for _, m := range s.Machines {
		m.Await(t, "grep -x first /run/slow")
	}
	master.Await(t, "gnt-cluster grants status")
	for _, m := range s.Machines {
		var one start
		said := m.Must(t, "systemctl show -P InactiveExitTimestampMonotonic slow; systemctl show -P ActiveEnterTimestampMonotonic slow")
		if _, err := fmt.Sscan(said, &one.began, &one.ready); err != nil {
			t.Fatal(err)
		}
		starts = append(starts, one)
		if got := m.Must(t, "journalctl -u rolekey-noded | grep -c 'A unit is restarted'"); got != "1\n" {
			t.Errorf("restarts on %s: %s", m.Name, got)
		}
	}
	slices.SortFunc(starts, func(a, b start) int { return cmp.Compare(a.began, b.began) })
	if starts[0].ready > starts[1].began || starts[1].ready > starts[2].began {
		t.Errorf("the starts overlap: %v", starts)
	}
	applyGrant(t, master, 0, "idle", "all", "restart")
	master.Await(t, "gnt-cluster grants status")
	for _, m := range s.Machines {
		m.Must(t, "grep -x first /var/lib/rolekey/grants/idle/secret && ! systemctl is-active idle && systemctl is-active slow")
	}
}

func checkDeathByReload(t *testing.T, master, node *machines.Machine) {
	applyGrant(t, master, 3, "fragile", "node:"+node.Name+".example.com", "reload")
	node.Await(t, "! systemctl is-active fragile")
	node.Must(t, "systemctl kill -s KILL rolekey-noded")
	master.Await(t, "gnt-cluster verify 2>&1 | grep 'ERROR.*fragile.service'")
	node.Must(t, "systemctl start fragile")
	master.MustWhenIdle(t, "gnt-cluster verify")
}

func checkStartConfirms(t *testing.T, master, node *machines.Machine) {
	applyGrant(t, master, 3, "deaf", "node:"+node.Name+".example.com", "reload")
	for n, startUnit := range []func(){
		func() { node.Must(t, "systemctl restart deaf") },
		func() { node.Reboot(t) },
	} {
		master.Must(t, "code=0; gnt-cluster secret set token || code=$?; [ $code = 3 ]", strings.Repeat("x", n+1))
		node.Must(t, "systemctl restart rolekey-noded")
		master.Await(t, "gnt-cluster grants status | grep 'deaf.service.*no ExecReload'")
		master.WantAgreement(t, agreement.Failure{Code: "service-problem", Text: "deaf.service"})
		startUnit()
		master.Await(t, "gnt-cluster grants status")
	}
}
