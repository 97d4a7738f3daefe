package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/tests/ganeti"
	"rolekey/tests/harness/machines"
)

// switchHooks sets the mode of Rolekey's hooks. Ganeti skips a hook that is not executable.
const switchHooks = "chmod %s /etc/ganeti/hooks/*/*rolekey*"

// showAdoption prints how long "rolekey ganeti adopt" took, and measures what its hooks add to a
// demotion in Ganeti.
func showAdoption(t testing.TB, c *ganeti.Cluster, took time.Duration, rounds int) {
	show(fmt.Sprintf("adoption of %d nodes of Ganeti", len(c.Machines)), "s", []float64{took.Seconds()})
	compareDemotions(t, c, rounds)
}

// compareDemotions measures pairs, whose order alternates. The timer is off, so that it does not
// do the hook's work, or run beside the demotion without a hook.
func compareDemotions(t testing.TB, c *ganeti.Cluster, rounds int) {
	for _, m := range c.Machines {
		ganeti.Must(t, m, "systemctl stop rolekey-ganeti.timer rolekey-ganeti.path rolekey-ganeti.service")
	}
	var with, without, ratios []float64
	for round := range rounds {
		took := map[bool]float64{}
		for _, hooked := range []bool{round%2 == 0, round%2 != 0} {
			took[hooked] = ms(timeDemotion(t, c, hooked))
		}
		with, without, ratios = append(with, took[true]), append(without, took[false]), append(ratios, took[true]/took[false])
	}
	show("Ganeti's demotion, without Rolekey's hooks", "ms", without)
	show("Ganeti's demotion, with them", "ms", with)
	show("Ganeti's demotion, with them / without", "ratio", ratios)
}

// timeDemotion promotes the last node, and times its demotion. Both clusters agree afterwards.
func timeDemotion(t testing.TB, c *ganeti.Cluster, hooked bool) time.Duration {
	master, node := c.Node(1), c.Node(len(c.Machines))
	ganeti.Must(t, master, "gnt-node modify -C yes "+node.Name)
	wantCandidate(t, master, node, true)
	setHooks(t, hooked, master, node)
	took := timeCommand(t, master, "gnt-node modify -C no "+node.Name)
	wantCandidate(t, master, node, !hooked)
	setHooks(t, true, master, node)
	ganeti.Must(t, master, "rolekey ganeti sync --hook")
	return took
}

func setHooks(t testing.TB, on bool, nodes ...*machines.Machine) {
	for _, m := range nodes {
		ganeti.Must(t, m, fmt.Sprintf(switchHooks, map[bool]string{true: "755", false: "644"}[on]))
	}
}

// wantCandidate checks the node's role in Rolekey.
func wantCandidate(t testing.TB, master, node *machines.Machine, want bool) {
	list := ganeti.Must(t, master, "rolekey node list --no-headers -o name -F master_candidate")
	if strings.Contains(list, ganeti.FullName(node)) != want {
		t.Fatalf("%s should be a candidate of Rolekey: %t; the candidates are\n%s", node.Name, want, list)
	}
}
