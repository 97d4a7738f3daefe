package chaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

// isCalmSeed reports whether a seed's history has no faults.
func isCalmSeed(seed uint64) bool { return seed%4 == 0 }

// runEpisodes plays episodes in which no rule may be broken.
func (s *auditSite) runEpisodes(t *testing.T, dice *rand.Rand, episodes ...episode) {
	for _, f := range s.playEpisodes(t, dice, episodes...) {
		t.Error(f)
	}
	if t.Failed() {
		s.showRecords()
	}
}

// runSeed plays the first episodes of a seed's history.
func (s *auditSite) runSeed(t *testing.T, seed uint64, limit int) {
	dice := rand.New(rand.NewPCG(seed, 0))
	episodes := drawEpisodes(dice, isCalmSeed(seed))
	s.runEpisodes(t, dice, episodes[:min(limit, len(episodes))]...)
}

// TestAuditHasAllOrSaysSo plays a history without faults, and then the beginnings of others, on one site.
func TestAuditHasAllOrSaysSo(t *testing.T) {
	s := startAuditSite(t, "")
	for _, part := range []struct {
		seed     uint64
		episodes int
	}{{4, len(calmBlows)}, {2, 3}, {1, 1}, {9, 1}} {
		if !t.Run(fmt.Sprint(part.seed), func(t *testing.T) { s.runSeed(t, part.seed, part.episodes) }) {
			return
		}
	}
}

// TestAudit plays whole histories, on a new site for each seed.
func TestAudit(t *testing.T) {
	seconds, isRequested := number(t, "ROLEKEY_CHAOS_SECONDS")
	suite.KeepInCI(t, isRequested)

	seed, repeats := number(t, "ROLEKEY_CHAOS_SEED")
	switch {
	case repeats:
		seconds = 0
	case isRequested:
		seed = uint64(time.Now().UnixMilli()) % 1e9
	default:
		seed = 3
	}

	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for more := true; more; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat the following: make chaos SEED=%d ONLY=TestAudit", seed)
			startAuditSite(t, "").runSeed(t, seed, len(allBlows))
		})
		more = !t.Failed() && time.Now().Before(end)
	}
}

// silentLosses are scripts after which release 0.10.0 lacks a login or a change, and has no finding about it.
var silentLosses = []struct {
	name string
	play func(s *auditSite)
}{
	{"logins from a candidate", func(s *auditSite) { s.logInAsCandidate(s.regular, 4) }},
	{"burst", func(s *auditSite) { s.logInAsPerson(s.regular, burstSize) }},
	{"many tags", (*auditSite).addTags},
	{"grant for many people", (*auditSite).toggleGrant},
	{"login before a reboot", func(s *auditSite) {
		s.nodes[s.regular].Must(s.t, stoppedNoded.begin)
		s.logInUnmanaged(s.regular, 1)
		s.reboot(s.regular)
	}},
	{"journal that drops lines", func(s *auditSite) {
		s.recordHarm(s.regular, droppingJournal.name, droppingJournal.harm)
		s.nodes[s.regular].Must(s.t, droppingJournal.begin)
		s.logInUnmanaged(s.regular, 1)
		s.judgeSearch("")
		s.nodes[s.regular].Must(s.t, droppingJournal.end)
	}},
	{"removed master", func(s *auditSite) {
		former := s.master
		s.createToken()
		s.recordHarm(former, nodeRemoval.name, nodeRemoval.harm)
		s.removeAndAdd(former)
	}},
}

// playScript plays a script with an empty ledger, and judges the searches from its start on.
func (s *auditSite) playScript(t *testing.T, play func(*auditSite)) []judge.Fault {
	s.t = t
	s.dice = rand.New(rand.NewPCG(1, 0))
	s.faults = nil
	s.ledger.Logins = nil
	s.ledger.Changes = nil
	s.since = time.Now()
	s.episodeStart = s.since

	play(s)
	s.awaitIdle()
	s.endHarm()
	s.judgeSearch("")
	return s.faults
}

// TestAuditKnownLosses plays the scripts of silentLosses with the present code.
func TestAuditKnownLosses(t *testing.T) {
	suite.Require(t, suite.Systems)
	s := startAuditSite(t, "")
	for _, known := range silentLosses {
		t.Run(known.name, func(t *testing.T) {
			for _, f := range s.playScript(t, known.play) {
				t.Error(f)
			}
		})
	}
}

// TestReleaseIsCaughtWithLostRecords: with release 0.10.0, each script of silentLosses loses something that
// no finding mentions.
func TestReleaseIsCaughtWithLostRecords(t *testing.T) {
	if os.Getenv("ROLEKEY_CHAOS_RELEASE") == "" {
		t.Skip("make chaos-release runs it")
	}
	s := startAuditSite(t, upgrade.Programs(t, checkout.MustFindRoot(t), "0.10.0"))

	// What that release records correctly must pass.
	t.Run("complete record", func(t *testing.T) {
		for _, f := range s.playScript(t, (*auditSite).doPlainWork) {
			t.Error(f)
		}
	})

	for _, known := range silentLosses {
		t.Run(known.name, func(t *testing.T) {
			faults := s.playScript(t, known.play)
			wantBroken(t, slices.DeleteFunc(faults, func(f judge.Fault) bool { return f.Rule == judge.RuleNoAlarm }), []string{judge.RuleRecorded})
		})
	}
}

// doPlainWork makes a few logins and small changes.
func (s *auditSite) doPlainWork() {
	s.logInAsPerson(s.regular, 2)
	s.logInUnmanaged(s.master, 2)
	s.changeGuest()
	s.changeGuest()
	s.createToken()
	s.swapRoles()
}
