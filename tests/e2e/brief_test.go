package e2e

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// erased matches what does not stay on a terminal: overwritten progress, and escape sequences.
var erased = regexp.MustCompile(`(?m)^.*\r|\x1b\[[0-9;?]*[A-Za-z]`)

// wantBrief runs a command on the master, at a terminal so wide that no line wraps. The screen must have
// at most maxLines, and each text as often as counts says.
func (w *world) wantBrief(command string, maxLines int, counts map[string]int) {
	w.T.Helper()
	r, err := w.tryAdmin("script", "-qec", "stty cols 1000; "+command, "/dev/null")
	w.Check(err)

	screen := erased.ReplaceAllString(strings.ReplaceAll(r.Stdout, "\r\n", "\n"), "")
	lines := strings.Count(screen, "\n")
	w.T.Logf("%s: exit code %d, %d lines:\n%s", command, r.Code, lines, screen)
	if lines > maxLines {
		w.T.Errorf("%s: got %d lines, want at most %d", command, lines, maxLines)
	}

	words := strings.Join(strings.Fields(screen), " ")
	for text, want := range counts {
		if got := strings.Count(words, text); got != want {
			w.T.Errorf("%s: got %q %d times, want %d", command, text, got, want)
		}
	}
}

// TestRoutineCommandsAreBrief counts the lines that a terminal gets in a cluster with people and grants.
func TestRoutineCommandsAreBrief(t *testing.T) {
	suite.Require(t, suite.Slow)
	requireCluster(t)
	c, err := lab.Up(t.Context(), lab.Config{Nodes: 5, Dir: t.TempDir() + "/lab", CandidatePoolSize: 4})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})

	w := open(t, c.Dir())
	w.WaitUntilIdle()
	inHome := "umask 077; cd " + t.TempDir() + "\n"
	w.script("node1", inHome+`for name in alice erin; do
	ssh-keygen -q -t ed25519 -N '' -f $name
	gnt-cluster admin add $name --ssh-key $name.pub
done
openssl ecparam -name prime256v1 -genkey -noout -out dora.key
openssl req -new -key dora.key -subj /CN=dora -out dora.csr
gnt-cluster admin add dora --csr dora.csr >dora.pem
gnt-cluster grants apply - <<END
[authority.web]
[grant.web]
to = ["all"]
certificate = "web"
[grant.inner]
to = ["role:candidate"]
trust = "web"
END
gnt-node promote node5 --cert dora.pem --key dora.key --rapi https://`+w.FindNode("node1").Address)
	w.WaitUntilIdle()

	w.wantBrief("gnt-node promote node5", 5, map[string]int{"gnt-cluster grants confirm node5": 1})
	w.admin(0, "gnt-cluster", "grants", "confirm", "node5")
	w.wantBrief("gnt-node promote node5", 1, nil)

	w.noteHandover()
	w.wantBrief("gnt-cluster master-failover", 2, map[string]int{"This node is already the master": 1})
	w.wantBrief("gnt-cluster master-failover --to node2", 3, map[string]int{"Master: node2": 1})
	w.WaitUntilIdle()

	w.wantBrief("gnt-node modify --offline=yes node5", 10, map[string]int{"--step": 1, "not counted": 0, "a revoked certificate may": 1})
	w.wantBrief("gnt-node modify --offline=no node5", 5, map[string]int{"Set node5 online": 1})
	w.WaitUntilIdle()
	w.wantBrief("gnt-node remove node4", 11, map[string]int{"waits until": 0, "noded leave": 1, "on a removed machine": 1, "gnt-job info": 1})
	w.WaitUntilIdle()

	// From here on, the output also has lines for the removed machines, which never leave.
	w.script("node5", inHome+"cat erin.pub >>"+w.FindFile("node5", "root/.ssh/authorized_keys"))
	w.admin(3, "gnt-cluster", "admin", "remove", "erin")
	w.wantBrief("gnt-node remove node5", 18, map[string]int{"noded leave --yes": 1, "does not expire": 1, "remaining dismiss": 1})
	w.WaitUntilIdle()

	w.Check(w.Partition(w.Ctx, "node1"))
	w.wantBrief("gnt-node modify --offline=yes --auto-promote node1", 14, map[string]int{"Set node1 offline": 1, "firewalls": 0})
	w.wantBrief("gnt-node modify --offline=no node1", 2, map[string]int{"Auto-promoting": 0, "stays offline": 1})
	w.wantBrief("gnt-node add --readd node1", 16, map[string]int{"noded join -": 1, "--readd": 0})
}
