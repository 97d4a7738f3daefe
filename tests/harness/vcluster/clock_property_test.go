package vcluster

import (
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/tests/harness/suite"
)

// clockRule is a promise that holds whatever the clocks show.
type clockRule string

const (
	rulePins     clockRule = "rule 1 (pins say who a node is, not the date)"
	ruleLockout  clockRule = "rule 2 (another machine's clock locks nobody out)"
	ruleSeconds  clockRule = "rule 3 (seconds do not matter)"
	ruleHealing  clockRule = "rule 4 (all heals when the clocks are right)"
	ruleReadings clockRule = "rule 5 (readings, not guesses)"
	ruleBounds   clockRule = "the bounds of the leases"
	ruleG3       clockRule = "G3"
)

const (
	clockSecondsVariable = "ROLEKEY_CLOCKS_SECONDS"
	episodesPerHistory   = 3
	eventsPerEpisode     = 5
	sampleEvery          = time.Second
)

// TestG3WrongClocks plays random histories of wrong clocks; see "Wrong clocks" in tests/README.rst.
// clockevents_test.go has what happens, clockinvariants_test.go what must hold at every moment,
// clockprobes_test.go what must work while clocks are wrong, and clockhealing_test.go what must
// hold after their correction.
func TestG3WrongClocks(t *testing.T) {
	suite.Require(t, suite.Slow)
	play := func(seed uint64, episodes int) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newClockHistory(t, seed).play(episodes) })
		})
	}
	seed, hasSeed := readNumber(t, seedVariable)
	switch seconds, timed := readNumber(t, clockSecondsVariable); {
	case timed:
		if !hasSeed {
			seed = uint64(time.Now().UnixMilli()) % 1e9
		}
		for end := time.Now().Add(time.Duration(seconds) * time.Second); time.Now().Before(end); seed++ {
			play(seed, episodesPerHistory)
		}
	case hasSeed:
		play(seed, episodesPerHistory)
	default:
		// These begin with: all a year ahead, all past a renewal, the only voter behind.
		for _, seed := range []uint64{7, 32, 49} {
			play(seed, 1)
		}
	}
}

// readNumber reads a variable of the environment.
func readNumber(t *testing.T, name string) (n uint64, isSet bool) {
	if os.Getenv(name) == "" {
		return 0, false
	}
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n, true
}

// clockHistory is one run of the test. time.Now is the true time.
type clockHistory struct {
	*crowd
	clockEpisode

	seed             uint64
	seeds, dice      *rand.Rand // each step gets new dice from seeds
	lease, allowance time.Duration

	notes    []string
	reported map[string]bool // formats of failures

	recorded []clockSample                 // one for each map or beacon that a node held
	latest   map[*Node]clockSample         // of each node
	granted  map[*Node][]*x509.Certificate // of the grant db, and not revoked
	revoked  []*x509.Certificate
}

// clockEpisode is what has happened since the cluster was last seen healthy.
type clockEpisode struct {
	misled         bool           // most voters of some node's map had a wrong clock
	renewalOrdered bool           // by root
	wasWrong       map[*Node]bool // its own clock
	lostCount      map[*Node]bool // it was restarted, or its boot clock lost time
	guestUntil     time.Time
	guestValid     map[*Node]time.Time // when its signed date was last seen before guestUntil
}

// newClockHistory creates a cluster that is 100 days old. With an odd seed it has one voter, and
// otherwise three. The resident is a person who is never removed.
func newClockHistory(t *testing.T, seed uint64) *clockHistory {
	time.Sleep(16 * year) // why-sleep: virtual time begins in 2000, and maps have no earlier date
	h := &clockHistory{
		seed: seed, seeds: rand.New(rand.NewPCG(seed, 0)), reported: map[string]bool{},
		latest: map[*Node]clockSample{}, granted: map[*Node][]*x509.Certificate{},
	}
	h.lease = pickOne(h.seeds, 16*time.Second, 24*time.Second)
	h.allowance = h.lease / 4
	nodes, voters := 5, 3
	if seed%2 == 1 {
		nodes, voters = 4, 1
	}
	c := New(t, nodes, Options{Pool: voters, Lease: h.lease})
	c.off(100 * day)
	c.Settle()
	c.offer(c.Nodes...)
	h.crowd = newCrowd(c, "resident")
	h.note("%d nodes, %d voters, lease %v", nodes, voters, h.lease)
	return h
}

func (h *clockHistory) play(episodes int) {
	defer func() {
		if h.t.Failed() {
			h.t.Logf("history of %s=%d:\n%s", seedVariable, h.seed, strings.Join(h.notes, "\n"))
		}
	}()
	for range episodes {
		h.runStep(h.beginEpisode)
		h.runStep(h.breakClocks)
		for range eventsPerEpisode {
			h.runStep(h.playEvent)
		}
		if h.seeds.IntN(5) < 3 { // otherwise the correction meets partitions and running jobs
			h.runStep(h.endOtherFaults)
			h.watchFor(2 * h.lease)
			h.runStep(h.probeReadings)
			h.runStep(h.probeFailover)
			h.runStep(h.probeRemoval)
		}
		h.runStep(h.correctClocks)
		h.runStep(h.endOtherFaults)
		h.runStep(h.checkHealing)
		if h.t.Failed() {
			return
		}
	}
	h.CheckForks()
}

// runStep gives the step dice of its own, so that the order in which goroutines ran cannot change the
// choices of later steps.
func (h *clockHistory) runStep(step func()) {
	h.dice = rand.New(rand.NewPCG(h.seeds.Uint64(), 0))
	step()
	h.watchFor(sampleEvery)
}

func pickOne[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

func (h *clockHistory) tossCoin() bool { return h.dice.IntN(2) == 0 }

// note adds a line to the history, with the time that the daemons' log has.
func (h *clockHistory) note(format string, args ...any) {
	h.notes = append(h.notes, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// fail reports that a rule is broken, once for each assertion.
func (h *clockHistory) fail(rule clockRule, format string, args ...any) {
	h.t.Helper()
	if !h.reported[format] {
		h.reported[format] = true
		h.note("FAILS: %s", rule)
		h.t.Errorf("seed %d breaks %s: %s", h.seed, rule, fmt.Sprintf(format, args...))
	}
}

// watchFor lets time pass, and checks the invariants meanwhile.
func (h *clockHistory) watchFor(d time.Duration) {
	for ; d > 0; d -= sampleEvery {
		h.noteWrongClocks()
		h.Pass(min(d, sampleEvery))
		h.checkInvariants()
	}
}

// watchUntil is watchFor until cond returns nil. After the limit it returns the last error.
func (h *clockHistory) watchUntil(limit time.Duration, cond func() error) error {
	for end := time.Now().Add(limit); ; h.watchFor(sampleEvery) {
		if err := cond(); err == nil || !time.Now().Before(end) {
			return err
		}
	}
}
