package rolesync

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/vcluster"
)

func TestDemotionIsInForceWhenTheHookReturns(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.setCandidates(1, 2, 4)
		if r := w.runHook(); len(r.Open) > 0 || !slices.Equal(r.Promoted, []cluster.Name{w.Node(4).Name}) || !slices.Equal(r.Demoted, []cluster.Name{w.Node(3).Name}) {
			t.Errorf("%+v", r)
		}
		w.expectCandidates(1, 2, 4)
		st, _ := w.State()
		if last := st.Jobs[st.NextJob-1]; !last.IsSyncDemotion() || last.Actor != state.GanetiSyncActor {
			t.Errorf("the last job is %v by %s", last.Summary, last.Actor)
		}
	})
}

func TestDemotionOfAVoterWaitsForNoTimeout(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 3, func(t *testing.T, w *world) {
		w.setCandidates(1, 2)
		began := w.Now()
		if r := w.runHook(); len(r.Demoted) != 1 || w.Now()-began > 500*time.Millisecond {
			t.Errorf("after %s of virtual time: %+v", w.Now()-began, r)
		}
	})
}

func TestUnchangedRolesCostNoCallOfTheMaster(t *testing.T) {
	runWorld(t, 3, func(t *testing.T, w *world) {
		w.cfg.Master, w.cfg.Serial, w.dials = w.Node(2).Name, 99, 0
		w.runHook()
		w.syncCleanly()
		if w.dials != 0 {
			t.Errorf("%d connections", w.dials)
		}
	})
}

func TestConfigurationIsReadUnderTheLock(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 3, func(_ *testing.T, w *world) {
		w.onLock = func() { w.setCandidates(1, 2) }
		w.runHook()
		w.expectCandidates(1, 2)
	})
}

func TestHookGoesOnWithoutTheLock(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.lock <- struct{}{}
		w.setCandidates(1, 2, 3, 4)
		old, _ := w.ReadConfig(t.Context()) // the holder of the lock has read this
		w.setCandidates(1, 2, 3)
		w.runHook()
		c, hangUp := w.Dial(old, AsSync)
		defer hangUp()
		if r, err := Run(t.Context(), c, old, Options{}); err != nil || !strings.Contains(r.Ignored, "serial number") {
			t.Errorf("the holder of the lock: %+v, %v", r, err)
		}
		w.setCandidates(1, 2)
		w.runHook()
		w.expectCandidates(1, 2)
		if _, err := w.runPass(false); !errors.Is(err, ErrBusy) {
			t.Errorf("the timer: %v", err)
		}
	})
}

func TestOldAndForeignConfigurationsAreIgnored(t *testing.T) {
	runWorld(t, 3, func(t *testing.T, w *world) {
		w.setCandidates(1)
		w.others = []cluster.Name{"other", "other"} // most nodes name another master
		for want, cfg := range map[string]struct {
			uuid   string
			serial int64
		}{"serial number is 9": {testUUID, 9}, "cluster other": {"other", 99}} {
			w.cfg.UUID, w.cfg.Serial = cfg.uuid, cfg.serial
			if r := w.runHook(); !strings.Contains(r.Ignored, want) {
				t.Errorf("%+v, want %q", r, want)
			}
		}
		w.callAsRoot(http.MethodDelete, "/2/ganeti", nil, nil)
		c, hangUp := w.Dial(w.cfg, AsSync)
		defer hangUp()
		if r, err := Run(t.Context(), c, w.cfg, Options{}); err != nil || r.Ignored != NotAdopted {
			t.Errorf("after a release: %+v, %v", r, err)
		}
		w.expectCandidates(1, 2, 3)
	})
}

func TestNoPromotionKeepsADemotionBack(t *testing.T) {
	for name, obstruct := range map[string]func(w *world){
		"dead": func(w *world) { w.Node(4).PowerOff() },
		"cut off": func(w *world) {
			w.Partition(w.Node(4))
			w.Pass(25 * time.Second)
		},
		"no masterd": func(w *world) { w.Node(4).StopMasterd() },
		"not over RAPI": func(w *world) {
			w.runRootJob(http.MethodPut, "/2/modify", map[string]bool{"rapi_may_promote": false})
		},
		"held": func(w *world) {
			w.runRootJob(http.MethodPost, "/2/nodes/"+string(w.Node(4).Name)+"/modify", wire.NodeModify{Drained: new(true)})
		},
		"drained queue": func(w *world) { w.callAsRoot(http.MethodPut, "/2/queue", wire.Queue{Drained: true}, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			runWorld(t, 4, func(t *testing.T, w *world) {
				obstruct(w)
				w.setCandidates(1, 2, 4)
				demoted := w.watchDemotion(w.Node(3))
				r := w.runHook()
				w.expectOpen(r, false, string(w.Node(4).Name)+" is not promoted")
				if took := <-demoted; !slices.Contains(r.Demoted, w.Node(3).Name) || took > headStart+3*time.Second {
					t.Errorf("after %s: %+v", took, r)
				}
				w.dials = 0
				if again := w.runHook(); len(again.Open) > 0 || w.dials > 0 {
					t.Errorf("the next hook has called the master: %+v", again)
				}
				w.Heal()
				if w.Node(4).Up() {
					w.Node(4).Crash()
				}
				w.Node(4).Start()
				w.Settle()
				w.expectCandidates(1, 2)
			})
		})
	}
}

func TestTimerPromotesANodeThatIsBack(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.Node(4).PowerOff()
		w.setCandidates(1, 2, 3, 4)
		w.runHook()
		w.Pass(25 * time.Second)
		before, _ := w.State()
		timer := Pass{Machine: w, Self: w.cfg.Master, Timer: true}
		_, r, _ := timer.Run(t.Context())
		w.expectOpen(r, false, "does not answer")
		if after, _ := w.State(); after.NextJob != before.NextJob {
			t.Error("the timer has submitted a job for a dead node")
		}
		w.Heal()
		w.Node(4).Start()
		w.Await(vcluster.Limit, func() error {
			if _, r, err := timer.Run(t.Context()); err != nil || len(r.Open) > 0 {
				return fmt.Errorf("%+v, %v", r, err)
			}
			return nil
		})
		w.expectCandidates(1, 2, 3, 4)
	})
}

func TestDemotedMasterIsMovedToGanetisMaster(t *testing.T) {
	for name, noSSH := range map[string]bool{"over ssh": false, "without ssh": true} {
		t.Run(name, func(t *testing.T) {
			runWorld(t, 4, func(t *testing.T, w *world) {
				w.cfg.Master, w.noSSH = w.Node(3).Name, noSSH
				w.setCandidates(2, 3, 4)
				if r := w.runHook(); len(r.Open) > 0 || r.MovedTo != w.Node(3).Name || w.Master() != w.Node(3) {
					t.Errorf("%+v", r)
				}
				w.expectCandidates(2, 3, 4)
			})
		})
	}
}

func TestAllCandidatesAreReplaced(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 5, func(t *testing.T, w *world) {
		w.cfg.Master = w.Node(5).Name
		w.setCandidates(4, 5)
		if r := w.runHook(); len(r.Open) > 0 || w.Master() != w.Node(5) {
			t.Errorf("%+v", r)
		}
		w.expectCandidates(4, 5)
	})
}

func TestMasterStaysWithoutASuccessor(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(_ *testing.T, w *world) {
		w.runRootJob(http.MethodPut, "/2/modify", map[string]bool{"rapi_may_promote": false})
		w.cfg.Master = w.Node(4).Name
		w.setCandidates(4)
		w.expectOpen(w.runHook(), true, "it is Rolekey's master, and no candidate")
		w.expectCandidates(1)
	})
}

func TestRemovedNodeLosesItsRoleAndStaysAMember(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.cfg.Serial, w.cfg.Nodes = 11, slices.Delete(w.cfg.Nodes, 2, 3)
		if r := w.runHook(); len(r.Open) > 0 || !slices.Equal(r.Removed, []cluster.Name{w.Node(3).Name}) {
			t.Errorf("%+v", r)
		}
		w.expectCandidates(1, 2)
		if r := w.syncCleanly(); r.Stored || r.HasChanges() {
			t.Errorf("the second pass: %+v", r)
		}
	})
}

func TestOnlyOnlineNodesMustConfirm(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 5, func(t *testing.T, w *world) {
		w.Node(3).PowerOff()
		w.Node(5).PowerOff()
		w.setCandidates(1, 2, 4)
		w.cfg.Nodes[2].Offline = true
		r := w.runHook()
		w.expectOpen(r, true, "not yet in force on "+string(w.Node(5).Name)+":")
		if len(r.Open) != 1 {
			t.Errorf("%+v", r)
		}
		w.expectCandidates(1, 2, 4)
		w.Heal()
		w.Node(3).Start()
		w.Node(5).Start()
	})
}

func TestWithoutAMajority(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.Node(2).PowerOff()
		w.Node(3).PowerOff()
		w.Pass(10 * time.Second)
		began := w.Now()
		if r := w.runHook(); len(r.Open) > 0 || w.Now() != began {
			t.Errorf("a hook without a change has waited %s: %+v", w.Now()-began, r)
		}
		if _, err := w.runPass(false); cluster.CodeOf(err) != cluster.CodeNoQuorum {
			t.Errorf("the timer: %v", err)
		}
		w.setCandidates(1, 2)
		began = w.Now()
		if _, err := w.runPass(true); cluster.CodeOf(err) != cluster.CodeNoQuorum || w.Now()-began > shortCallLimit {
			t.Errorf("the hook, after %s: %v", w.Now()-began, err)
		}
		w.Heal()
		w.Node(2).Start()
		w.Node(3).Start()
		w.Settle()
		w.syncCleanly()
		w.expectCandidates(1, 2)
	})
}

func TestNextPassCompletesOneThatWasKilled(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(t *testing.T, w *world) {
		for calls, left := 0, -1; left < 0; calls++ {
			from := slices.Index(w.Nodes, w.Master()) + 1
			others := slices.DeleteFunc([]int{1, 2, 3, 4}, func(i int) bool { return i == from })
			w.cfg.Master, left = w.Node(others[0]).Name, calls
			w.setCandidates(others...)
			w.wrap = func(c Cluster) Cluster { return mortal{c, &left} }
			_, _ = w.runPass(true)
			w.wrap = nil
			w.syncCleanly()
			w.expectCandidates(others...)
			if st, _ := w.State(); len(slices.Collect(st.ActiveJobs())) > 0 {
				t.Errorf("killed after %d calls: the next pass has not waited for the jobs", calls)
			}
			w.Settle()
		}
	})
}
