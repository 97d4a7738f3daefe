package e2e

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestCommandOutlivesMasterd: the master's masterd is killed at a random moment of a
// command, and started again. The result of the command matches that of its job. If the
// command says that nothing was done, there is no job.
func TestCommandOutlivesMasterd(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 10))
	commands := [][]string{
		{"gnt-node", "modify", "-D", "yes", "node5"},
		{"gnt-cluster", "verify"},
		{"gnt-node", "modify", "-D", "no", "node5"},
	}
	const rounds = 15
	followed := 0
	for round := 0; round < rounds || followed == 0 && round < 2*rounds; round++ {
		master, args := w.FindMaster(), commands[round%len(commands)]
		before := w.jobs(master)
		done := make(chan kit.Run, 1)
		go func() {
			run, err := w.Sh(w.Ctx, master, args...)
			if err != nil {
				run.Stderr += err.Error()
			}
			done <- run
		}()
		delay := time.Duration(r.IntN(250)) * time.Millisecond
		if round >= rounds { // on a busy machine no command has got as far as its job
			delay += time.Duration(round-rounds+1) * 250 * time.Millisecond
		}
		time.Sleep(delay) // why-sleep: any moment will do, and that one is random
		w.Check(w.Kill(w.Ctx, master, lab.Masterd))
		w.Check(w.Start(w.Ctx, master))
		run := <-done
		w.FindMaster()
		made := slices.DeleteFunc(w.jobs(w.FindMaster()), func(id int64) bool { return slices.Contains(before, id) })
		t.Logf("round %d: %v, masterd of %s killed after %v: exit code %d, jobs %v", round, args, master, delay, run.Code, made)
		switch {
		case run.Code == 0 && len(made) == 1:
			followed++
		case run.Code == 1 && len(made) == 1 && args[1] == "verify" && // it found the dead masterd, or was interrupted
			(strings.Contains(run.Stdout, "Verifying") || strings.Contains(run.Stderr, "run the command again")):
		case run.Code == 11 && len(made) == 0:
		default:
			t.Errorf("%v: exit code %d with %d jobs:\n%s%s", args, run.Code, len(made), run.Stdout, run.Stderr)
		}
	}
	if followed == 0 {
		t.Error("no command was carried out")
	}
	w.WaitUntilIdle()
	w.VerifyCluster()
	w.admin(0, "gnt-node", "modify", "-D", "no", "node5") // the last such command may have found no master
}

// jobs lists the jobs of people.
func (w *world) jobs(node string) (ids []int64) {
	w.T.Helper()
	r := w.WantExit(0, node, "gnt-job", "list", "--json")
	var list []struct {
		ID    int64
		Actor string
	}
	w.Check(json.Unmarshal([]byte(r.Stdout), &list))
	for _, j := range list {
		if j.Actor != "masterd" {
			ids = append(ids, j.ID)
		}
	}
	return ids
}
