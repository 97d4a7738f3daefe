package vcluster

import (
	"net/http"
	"testing"
	"time"

	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
)

// TestUnknownOutcomeIsUnsure: both other voters fail just before a request. Its error has "unsure", and
// the change indeed takes effect after the repair.
func TestUnknownOutcomeIsUnsure(t *testing.T) {
	requests := map[string]struct {
		method, path, body string
		isDone             func(st *state.State, node4 *Node) bool
	}{
		"a job": {
			http.MethodPut, "/2/nodes/node4.vc.test/role", `"master-candidate"`,
			func(st *state.State, node4 *Node) bool { return st.Node(node4.ID).Flags.MasterCandidate },
		},
		"a change without a job": {
			http.MethodPut, "/2/queue", `{"drained":true}`,
			func(st *state.State, _ *Node) bool { return st.QueueDrained },
		},
	}
	faults := map[string]func(*Node) (repair func()){"off": switchOff, "full": (*Node).Full}

	for name, r := range requests {
		for faultName, fault := range faults {
			t.Run(name+", voters "+faultName, func(t *testing.T) {
				runLastingTrial(t, 4, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
					master := s.Node(1)
					if e := master.askForRefusal(http.MethodPut, "/2/nodes/nobody/role", `"nothing"`); e.Code == 0 || e.Unsure {
						t.Errorf("a wrong request: got %+v, want a refusal without unsure", e)
					}

					s.Pass(5 * time.Second) // so that the request does not wait behind another commit
					repair := fault(s.Node(2))
					defer fault(s.Node(3))()
					if e := master.askForRefusal(r.method, r.path, r.body); !e.Unsure {
						t.Errorf("got %+v, want unsure", e)
					}

					repair()
					s.Heal()
					s.awaitState(master, func(st *state.State) bool { return r.isDone(st, s.Node(4)) })
				})
			})
		}
	}
}

// TestRefusalWithoutMasterIsNotUnsure: a request that no master has taken has certainly changed nothing.
func TestRefusalWithoutMasterIsNotUnsure(t *testing.T) {
	runLastingTrial(t, 4, Options{Timing: consensus.DefaultTiming}, func(s *trial) {
		s.Node(1).PowerOff()
		s.Node(2).PowerOff()
		s.Pass(Limit)
		if e := s.Node(3).askForRefusal(http.MethodPut, "/2/nodes/node4.vc.test/role", `"drained"`); e.Code == 0 || e.Unsure {
			t.Errorf("got %+v, want a refusal without unsure", e)
		}
	})
}
