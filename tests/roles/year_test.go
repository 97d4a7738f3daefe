package roles

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/tests/harness/lab"
)

// TestRoutineYear plays the routine work of a site. Each step announces its promotions, and leaves status
// and verify quiet without a dismissal.
func TestRoutineYear(t *testing.T) {
	s := startSite(t, lab.Config{Nodes: 5, CandidatePoolSize: 3})
	dir := t.TempDir()
	for _, name := range []string{"alice", "bob", "carol"} {
		key := filepath.Join(dir, name)
		s.runScript("ssh-keygen -q -t ed25519 -N '' -f " + key)
		s.runStep("gnt-cluster admin add " + name + " --ssh-key " + key + ".pub")
	}
	s.runStep("gnt-node demote --auto-promote node3 node4", "node5")
	s.runStep("gnt-node modify --master-capable=yes node4")
	s.runStep("gnt-cluster modify --candidate-pool-size 4", "node4")
	s.runStep("gnt-node modify -O yes node4; gnt-node modify -O no -C no node4")
	s.runStep("gnt-node modify --master-capable=yes node3; gnt-cluster verify --repair", "node3")
	s.runStep("gnt-cluster renew-crypto --new-ssh-keys --new-node-certificates --force")
	s.runStep("gnt-cluster master-failover --to node2")

	s.runStep("gnt-node modify --master-capable=yes node4; gnt-node remove node5", "node4")
	_, id, _ := strings.Cut(s.WantExit(0, "node5", "noded", "leave", "--yes", "--delete-admin-keys").Stderr, finding.DismissCommand)
	s.runStep("gnt-cluster admin remove bob")
	s.wantOutput("gnt-cluster status", "NOTICE: node5.example")
	s.runStep(finding.DismissCommand + id)
	s.wantOutput("gnt-cluster admin remove carol", "Remaining access of carol: none")

	s.runStep("echo value | gnt-cluster secret set db")
	for _, flag := range []string{"-D", "-O"} {
		s.wantOutput("gnt-node modify "+flag+" yes node3", "it knows the secret db")
		s.runStep("gnt-node modify "+flag+" no node3", "node3")
	}

	add := s.WantExit(0, s.master, "sh", "-ec", "gnt-cluster modify --candidate-pool-size 5 >&2; gnt-node add node5.example")
	if got := listAnnounced(add.Stderr, "Joining will promote"); !slices.Equal(got, []string{"node5"}) {
		t.Errorf("add:\n%s", add.Stderr)
	}
	if joined := s.runScript("gnt-node add node6.example 2>&1"); len(strings.Fields(joined)) != 1 {
		t.Errorf("a script that joins both streams gets more than the token: %d words", len(strings.Fields(joined)))
	}
	_, err := s.Feed(s.Ctx, "node5", add.Stdout, "noded", "join", "-")
	s.Check(err)
	s.wantQuiet("join")
	if got := s.listCandidates(); len(got) != 5 {
		t.Errorf("candidates: %v", got)
	}
}

// runStep runs commands that must promote and announce exactly these nodes. A single command that
// promotes must name them in its dry run, too.
func (s *site) runStep(script string, promotes ...string) {
	s.T.Helper()
	before := s.listCandidates()
	if len(promotes) > 0 && !strings.Contains(script, ";") {
		if plan := s.runScript(script + " --dry-run"); !slices.Equal(slices.Compact(listAnnounced(plan, "Would promote")), promotes) {
			s.T.Errorf("%s --dry-run:\n%s", script, plan)
		}
	}
	text := s.runScript(script)
	s.wantQuiet(script)
	if gained := listGained(before, s.listCandidates()); !slices.Equal(gained, promotes) || !slices.Equal(listAnnounced(text, "Promoted"), promotes) {
		s.T.Errorf("%s has promoted %v, want %v:\n%s", script, gained, promotes, text)
	}
}

func (s *site) wantQuiet(after string) {
	s.T.Helper()
	s.WaitUntilIdle()
	s.master = s.FindMaster()
	text := s.runScript("gnt-cluster verify; gnt-cluster status")
	if strings.Contains(text, "WARNING") || strings.Contains(text, "ERROR") {
		s.T.Errorf("after %s:\n%s", after, text)
	}
}

func (s *site) wantOutput(script, want string) {
	s.T.Helper()
	if text := s.runScript(script); !strings.Contains(text, want) {
		s.T.Errorf("%s does not say %q:\n%s", script, want, text)
	}
}
