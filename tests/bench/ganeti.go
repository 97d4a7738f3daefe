package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/ganeti"
	"rolekey/tests/harness/machines"
)

// operation is one row of the comparison with Ganeti.
type operation struct {
	what    string
	command string // follows "gnt-" or "rolekey "; NODE is the last node
	role    string // the letter of the role that this node must have afterwards, if it changes
}

var (
	listing     = operation{"list", "node list -o name,role,pip", ""}
	firstVerify = operation{"first verify", "cluster verify", ""}
	renewal     = operation{"renew node certificates", "cluster renew-crypto -f --new-node-certificates", ""}
	roleChanges = []operation{
		{"promote", "node modify --master-candidate=yes NODE", "C"},
		{"demote", "node modify --master-candidate=no NODE", "R"},
		{"offline", "node modify --offline=yes NODE", "O"},
		{"online", "node modify -f --offline=no NODE", "R"},
	}
)

const (
	// verifyGap is longer than the time in which verify does not repeat a rejected login.
	verifyGap = 16 * time.Second
	// rolekeyRepeats is how often a round has Rolekey's short commands, which scatter more than Ganeti's.
	rolekeyRepeats = 3
	commandGap     = 500 * time.Millisecond // for the work that a command leaves to the background
)

// timings are milliseconds, by operation.
type timings map[string][]float64

// side is Ganeti or Rolekey.
type side struct {
	prefix, roleField string
	master, node      *machines.Machine
	took              timings
}

// measure times an operation on the master. A failure or a wrong role ends the part.
func (s side) measure(t testing.TB, ops ...operation) {
	for _, op := range ops {
		pause(t, commandGap)
		took, out := timeAndRead(t, s.master, s.prefix+strings.ReplaceAll(op.command, "NODE", ganeti.FullName(s.node)))
		if strings.Contains(out, "were rejected in an earlier run") {
			t.Fatalf("this verify is not a first one:\n%s", out)
		}
		if op.role != "" {
			s.wantRole(t, op.role)
		}
		s.took[op.what] = append(s.took[op.what], ms(took))
	}
}

func (s side) wantRole(t testing.TB, want string) {
	command := s.prefix + "node list --no-headers -o " + s.roleField + " " + ganeti.FullName(s.node)
	if got := strings.TrimSpace(ganeti.Must(t, s.master, command)); got != want {
		t.Fatalf("%s prints %q, want %q", command, got, want)
	}
}

// timeGaneti runs before the adoption, so Rolekey has no part in it. It has only one
// renewal, which takes longer than all other operations together.
func timeGaneti(t testing.TB, c *ganeti.Cluster, rounds int) timings {
	s := side{"gnt-", "role", c.Node(1), c.Node(len(c.Machines)), timings{}}
	s.wantRole(t, "R")
	for range rounds {
		s.measure(t, firstVerify, listing)
		s.measure(t, roleChanges...)
	}
	s.measure(t, renewal)
	return s.took
}

// timeRolekey runs while Ganeti is at rest. No verify may have run within verifyGap.
func timeRolekey(t testing.TB, c *ganeti.Cluster, rounds int) timings {
	s := side{"rolekey ", "role_code", findMaster(t, c), c.Node(len(c.Machines)), timings{}}
	s.wantRole(t, "R")
	var verified time.Time
	for range rounds {
		pause(t, time.Until(verified.Add(verifyGap)))
		runEverywhere(t, c, "touch /etc/ssh/ssh_config") // or noded remembers what "ssh -G" said
		s.measure(t, firstVerify)
		verified = time.Now()
		for range rolekeyRepeats {
			s.measure(t, listing)
			s.measure(t, roleChanges...)
		}
		s.measure(t, renewal)
	}
	return s.took
}

// compareWithGaneti measures Rolekey, and prints both sides. freshRest is of the new Ganeti cluster.
func compareWithGaneti(t testing.TB, c *ganeti.Cluster, theirs timings, freshRest byDaemon, rounds int) {
	besideRest := measureRest(t, c)
	ours := timeRolekey(t, c, rounds)
	version := strings.Fields(ganeti.Must(t, c.Node(1), "gnt-cluster --version"))
	name := "Ganeti " + version[len(version)-1]
	for _, op := range slices.Concat(roleChanges, []operation{firstVerify, listing, renewal}) {
		showPair(fmt.Sprintf("%s, %d nodes", op.what, len(c.Machines)), "ms", name, theirs[op.what], ours[op.what])
	}
	showRest(t, name, freshRest, besideRest)
}
