package vcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
)

const stoppedText = "changes have stopped"

var stoppedFinding = agreement.Failure{Code: "changes-stopped", Severity: finding.Error}

// submitRemoval asks node1 to remove bob, and returns before the job's first commit reaches another voter.
func (s *trial) submitRemoval() (int64, error) {
	op, err := opcode.New(opcode.ClusterAdmin, "bob", roles.AdminRequest{Name: "bob", Remove: true, Force: true})
	s.must(err)
	return s.Node(1).Masterd().Submit(s.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
}

func (s *trial) wantTexts(what, got string, wanted ...string) {
	s.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			s.t.Errorf("%s: got %q, want %q in it", what, got, want)
		}
	}
}

// awaitRefusal waits for a job as a command does, and returns the refusal that ends the wait within a minute.
func (s *trial) awaitRefusal(n *Node, job int64) (message string) {
	for end := s.Now() + time.Minute; message == "" && s.Now() < end; {
		body := fmt.Sprintf(`{"fields":["id"],"previous_job_info":[%d],"previous_log_serial":1000}`, job)
		message = n.askForRefusal(http.MethodGet, fmt.Sprintf("/2/jobs/%d/wait", job), body).Message
		s.Pass(time.Second)
	}
	return message
}

// wantStallShown demands that a node's status and /readyz say that changes have stopped, and name a remedy.
func (s *trial) wantStallShown(n *Node) {
	s.t.Helper()
	status, _ := n.Ask("/2/status") // only the master answers without a refusal
	s.wantTexts("status on "+n.Short(), string(status), stoppedText, "raft.db", "free or repair", "noded deny")
	if bytes.Contains(status, []byte("--offline=yes")) {
		s.t.Errorf("got %s, want no remedy that needs a commit", status)
	}

	code, text := s.getMonitorPage(n.Masterd(), "/readyz")
	s.wantTexts("/readyz on "+n.Short(), fmt.Sprint(code, text), "503", stoppedText, "free or repair")
}

func switchOff(n *Node) (start func()) {
	n.PowerOff()
	return n.Start
}

// TestG11Stall: both other voters fail at some stage of a removal. The master stays, says so, keeps the nodes
// fresh, and completes the removal after the repair. node4 is a healthy candidate without a vote.
func TestG11Stall(t *testing.T) {
	const (
		idle = iota
		accepted
		committed
	)
	for name, c := range map[string]struct {
		stage        int
		node2, node3 func(*Node) (repair func())
	}{
		"idle, full and off":        {idle, (*Node).Full, switchOff},
		"accepted, both full":       {accepted, (*Node).Full, (*Node).Full},
		"accepted, hanging and off": {accepted, (*Node).Hangs, switchOff},
		"unsigned, two faults":      {committed, (*Node).ReadOnly, (*Node).Hangs},
	} {
		t.Run(name, func(t *testing.T) {
			runLastingTrial(t, 4, Options{Timing: consensus.DefaultTiming, SmallDisks: true}, func(s *trial) {
				s.Must(Candidate(s.Node(4), true))
				s.Settle()
				master := s.Node(1)

				var job int64
				var err error
				if c.stage != idle {
					job, err = s.submitRemoval()
					s.must(err)
				}
				if c.stage == committed {
					s.awaitState(master, func(st *state.State) bool { return st.Admin("bob") == nil })
				}
				repair := sync.OnceFunc(c.node2(s.Node(2)))
				defer repair()
				defer c.node3(s.Node(3))()
				began := s.Now()

				wanted := []string{stoppedText, "may still run later", "node2.vc.test: cannot store", "raft.db"}
				if c.stage == idle {
					_, err = s.submitRemoval()
					s.wantTexts("the submission", fmt.Sprint(err), wanted...)
				} else {
					s.wantTexts("the wait", s.awaitRefusal(master, job), wanted...)
					s.wantTexts("the wait on node4", s.awaitRefusal(s.Node(4), job), wanted...)
				}

				s.Pass(began + 30*time.Second - s.Now())
				for range 6 {
					for _, n := range s.Up() {
						s.wantStallShown(n)
					}
					s.must(master.ready())
					s.requireAllFresh()
					s.Pass(7 * time.Second)
				}
				s.WantAgreement(stoppedFinding)

				repair()
				s.must(s.poll(time.Minute, s.checkBobIsOut))
				s.addPerson("carol")
				s.requireMaster(master)
				if found := s.readFindings().SelectCode(stoppedFinding.Code); len(found) > 0 {
					t.Errorf("after the repair: got %v, want no such finding", found)
				}
			})
		})
	}
}

// TestG11RefusingVoterStaysAnError: neither raft's retries nor a lost connection end the error. When the third
// voter goes down, the master says that changes have stopped, although nobody has asked for one.
func TestG11RefusingVoterStaysAnError(t *testing.T) {
	runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
		watch := func(seconds int, want bool) {
			for i := range seconds {
				s.Pass(time.Second)
				if found := s.readFindings(); (len(found.SelectCode("cannot-store")) > 0) != want {
					s.t.Fatalf("after %d s: got %v, want cannot-store: %t", i, found, want)
				}
			}
		}
		cutOff := func() {
			s.Partition(s.Node(2))
			s.Must(Change{ID: opcode.ClusterVerify})
			s.Pass(10 * time.Second)
			s.Heal()
			s.Pass(12 * time.Second)
		}

		cutOff()
		watch(15, false)

		free := s.Node(2).Full()
		s.addPerson("carol")
		s.Pass(6 * time.Second)
		watch(90, true)
		cutOff()
		watch(15, true)

		s.Node(3).PowerOff()
		s.WantAgreement(stoppedFinding)
		free()
		s.must(s.demandRemoval())
		watch(1, false)
	})
}

// TestRepairedDiskIsNoError: the error ends soon after the repair, whenever in the master's round of
// questions that happens.
func TestRepairedDiskIsNoError(t *testing.T) {
	runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
		for round := range 3 {
			free := s.Node(2).Full()
			s.addPerson(fmt.Sprint("early", round))
			s.Pass(time.Duration(20+3*round) * time.Second)
			if found := s.readFindings(); len(found.SelectCode("cannot-store")) == 0 {
				s.t.Fatalf("round %d, with a full disk: got %v, want cannot-store", round, found)
			}

			// The change needs node2's disk, because node3 is cut off.
			free()
			s.Partition(s.Node(3))
			s.addPerson(fmt.Sprint("late", round))
			s.Heal()
			s.Pass(2 * time.Second)
			if found := s.readFindings().SelectCode("cannot-store"); len(found) > 0 {
				s.t.Fatalf("round %d, after the repair: got %v, want no such finding", round, found)
			}
			s.Settle()
		}
	})
}

// TestG11StallNamesLockedVoter: a voter is rebooted while another one's disk is full. Unlocking it is enough.
func TestG11StallNamesLockedVoter(t *testing.T) {
	runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
		s.alice = s.Hire("alice")
		s.Lock(true)
		s.Pass(8 * time.Second)
		defer s.Node(2).Full()()
		s.addPerson("carol")
		s.Node(3).Reboot()

		s.wantTexts("status", fmt.Sprint(s.WantAgreement(stoppedFinding)), "node3.vc.test: is locked", "gnt-cluster unlock node3.vc.test")
		s.Pass(time.Minute) // longer than a lease
		s.must(s.demandRemoval())
		s.requireMaster(s.Node(1))
	})
}

// TestG11StallWithoutMaster: the disks of all voters are full, so the master cannot stay.
func TestG11StallWithoutMaster(t *testing.T) {
	for _, voters := range []int{1, 3} {
		runLastingTrial(t, voters, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
			var repairs []func()
			for _, n := range s.Nodes {
				repairs = append(repairs, n.Full())
			}
			_, _ = s.submitRemoval() // it only makes the master write
			s.Pass(30 * time.Second)
			s.wantStallShown(s.Node(1))

			for _, repair := range repairs {
				repair()
			}
			s.must(s.demandRemoval())
		})
	}
}

// TestG11SlowVotersAreNoStall: the other voters' disks are at the stated limit, and the master's is fast.
func TestG11SlowVotersAreNoStall(t *testing.T) {
	runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
		defer s.Node(2).SlowSyncs(1200 * time.Millisecond)()
		defer s.Node(3).SlowSyncs(1200 * time.Millisecond)()
		_, err := s.submitRemoval()
		s.must(err)

		for range 45 {
			s.Pass(time.Second)
			if code, text := s.getMonitorPage(s.Node(1).Masterd(), "/readyz"); code != http.StatusOK {
				s.t.Fatalf("/readyz: got %q, want ok", text)
			}
		}
		s.must(s.checkBobIsOut())
	})
}

// hangIn blocks those writes of a node's masterd that a function makes, until release is called.
func (n *Node) hangIn(function string) (release func()) {
	release = n.Hangs()
	hang := *n.disk.Load()
	n.disk.Store(new(func() error {
		if bytes.Contains(debug.Stack(), []byte(function)) {
			return hang()
		}
		return nil
	}))
	return release
}

// TestG11StallEndsDirectChange: a change without a job is committed, and nobody else can sign its map.
func TestG11StallEndsDirectChange(t *testing.T) {
	runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
		defer s.Node(2).hangIn("recordSigning")()
		defer s.Node(3).hangIn("recordSigning")()

		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		defer cancel()
		err := s.Node(1).Masterd().Change(ctx, state.KindAdmin, state.AdminChange{Name: "bob"}, "test", rpc.NewRequestID())
		s.wantTexts("the change", fmt.Sprint(err), stoppedText, "may still take effect", "raft.db")
	})
}

// TestG2StallGivesHostileVoterNothing: node2 is down. node3 stores nothing until the master's work has
// failed, and is then the only voter to which the master could hand over.
func TestG2StallGivesHostileVoterNothing(t *testing.T) {
	for _, during := range []string{"a job", "the start of a term"} {
		t.Run(during, func(t *testing.T) {
			runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
				s.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: cluster.FailoverByMaster})
				s.Settle()
				s.Node(2).PowerOff()
				_, err := s.submitRemoval()
				s.must(err)

				start := func() {}
				if during != "a job" {
					start = s.Node(1).StopMasterd()
					s.Pass(time.Second)
				}
				release := s.Node(3).hangIn("StoreLogs")
				start()

				const failed = "this node no longer leads"
				before := strings.Count(s.Log(), failed)
				for end := s.Now() + 40*time.Second; s.Now() < end && strings.Count(s.Log(), failed) <= before; {
					s.Pass(200 * time.Millisecond)
				}
				release()

				s.must(s.poll(time.Minute, s.checkBobIsOut))
				s.Pass(10 * time.Second)
				s.requireMaster(s.Node(1))
			})
		})
	}
}

// TestG11StallBeyondRepair carries out the commands that status gives for disks that stay broken.
func TestG11StallBeyondRepair(t *testing.T) {
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}

	for _, isCommitted := range []bool{false, true} {
		runLastingTrial(t, 4, Options{Timing: consensus.DefaultTiming, Recovery: id.Recipient().String()}, func(s *trial) {
			_, err := s.submitRemoval()
			s.must(err)
			if isCommitted {
				s.awaitState(s.Node(1), func(st *state.State) bool { return st.Admin("bob") == nil })
			}
			s.broken = s.Nodes[1:3]
			for _, n := range s.broken {
				defer n.ReadOnly()()
			}

			found := s.WantAgreement(stoppedFinding)
			_, err = s.Node(1).PlanRecovery(true)
			s.wantTexts("recover as the first step", cluster.HintOf(err), "systemctl stop rolekey-masterd")

			err = errors.New("status does not advise a recovery")
			for _, r := range found.Remedies {
				for _, n := range s.Nodes {
					switch {
					case r.Node == string(n.Name) && r.Command == "systemctl stop rolekey-masterd":
						n.StopMasterd()
					case strings.HasPrefix(r.Advice, "run gnt-cluster recover on "+string(n.Name)):
						s.Pass(5 * time.Second)
						_, err = n.Recover(id)
					}
				}
			}
			s.must(err)
			s.must(s.demandRemoval()) // the runbook says to repeat the command of an interrupted job
		})
	}
}
