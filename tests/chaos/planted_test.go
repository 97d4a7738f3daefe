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

// falseClaims are scripts after which a release says more than it knows, and the rules that it breaks.
var falseClaims = []struct {
	name    string
	release string
	script  trialScript
	broken  []string
}{
	{
		name:    "old refusal",
		release: "0.6.0",
		script:  newTrialScript(keyCommand, regular, revoke, grantAgain, plantWay, revoke),
		broken:  []string{judge.RuleRefuses, judge.RuleNone},
	},
	{
		name:    "connection that is not logged",
		release: "0.6.0",
		script:  newTrialScript(unloggedConnection, regular, plantWay, revoke),
		broken:  []string{judge.RuleNone, judge.RuleHeadline},
	},
	{
		name:    "missing answer",
		release: "0.6.0",
		script:  newTrialScript(keyCommand, regular, plantWay, revoke, restartAndRemove, restartAndRemove),
		broken:  []string{judge.RuleStays, judge.RuleHeadline},
	},
	{
		name:    "removed machine",
		release: "0.6.0",
		script:  newTrialScript(handWrittenLine, regular, plantWay, revoke, removeNode, failOver),
		broken:  []string{judge.RuleDate, judge.RuleHeadline},
	},
	{
		name:    "silent node and new master",
		release: "0.6.0",
		script:  newTrialScript(handWrittenLine, regular, plantWay, askNodes, stopNode, revokeOnTerminal, failOver),
		broken:  []string{judge.RuleDate},
	},
	{
		name:    "machine key with sudo",
		release: "0.7.0",
		script:  newTrialScript(machineKeyInAccount, standby, plantWay, revoke),
		broken:  []string{judge.RuleNone, judge.RuleHeadline},
	},
	{
		name:    "replaced machine",
		release: "0.7.0",
		script:  newTrialScript(handWrittenLine, regular, plantWay, stopNode, replaceNode, revoke),
		broken:  []string{judge.RuleNone},
	},
	{
		name:    "replaced candidate",
		release: "0.7.0",
		script:  newTrialScript(handWrittenLine, standby, plantWay, stopNode, replaceNode, revoke),
		broken:  []string{judge.RuleNone},
	},
}

// runTrial plays a script as a subtest, in which no rule may be broken.
func (s *plantedSite) runTrial(t *testing.T, name string, script trialScript) {
	hasEnded, isQuiet := true, true
	t.Run(name, func(t *testing.T) {
		hasEnded = false
		s.playTrial(t, script, func(faults []judge.Fault) {
			for _, f := range faults {
				t.Error(f)
				isQuiet = isQuiet && f.Rule != judge.RuleQuiet
			}
		})
		hasEnded = true
	})

	if !hasEnded || !isQuiet {
		t.Fatal("the trial did not end quiet, so no other can follow on this site")
	}
}

// playSeed plays a random script of some length for each way.
func (s *plantedSite) playSeed(t *testing.T, seed uint64, length int, ways ...plantedWay) {
	dice := rand.New(rand.NewPCG(seed, 0))
	for _, i := range dice.Perm(len(ways)) {
		s.runTrial(t, ways[i].name, drawTrialScript(dice, ways[i], length))
	}
}

// TestG4PlantedWays plays the scripts of the false claims, and short random ones for the other ways.
func TestG4PlantedWays(t *testing.T) {
	s := startPlantedSite(t, "")
	for _, known := range falseClaims {
		s.runTrial(t, known.name, known.script)
	}
	s.playSeed(t, 1, 3, noWay, accountCopy, accountConnection, machineKey, machineConnection)
}

// TestPlantedWaysOnLostNode takes each way's node out of the cluster step by step, under changing masters.
func TestPlantedWaysOnLostNode(t *testing.T) {
	suite.Require(t, suite.Systems)
	s := startPlantedSite(t, "")
	for _, way := range plantedWays {
		script := newTrialScript(way, standby, plantWay, revoke, stopNode, failOver, setOffline, askNodes, removeNode, failOver)
		s.runTrial(t, way.name, script)
	}
}

// TestRemovalsPlanted plays long random scripts, on a new site for each seed.
func TestRemovalsPlanted(t *testing.T) {
	seconds, isRequested := number(t, "ROLEKEY_CHAOS_SECONDS")
	suite.KeepInCI(t, isRequested)

	seed, repeats := number(t, "ROLEKEY_CHAOS_SEED")
	switch {
	case repeats:
		seconds = 0
	case isRequested:
		seed = uint64(time.Now().UnixMilli()) % 1e9
	default:
		seed = 2
	}

	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for more := true; more; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat the following: make chaos SEED=%d ONLY=TestRemovalsPlanted", seed)
			startPlantedSite(t, "").playSeed(t, seed, 8, plantedWays...)
		})
		more = !t.Failed() && time.Now().Before(end)
	}
}

// TestReleaseIsCaughtWithPlantedWays: with its release, each false claim breaks its rules.
func TestReleaseIsCaughtWithPlantedWays(t *testing.T) {
	if os.Getenv("ROLEKEY_CHAOS_RELEASE") == "" {
		t.Skip("make chaos-release runs it")
	}

	for _, release := range []string{"0.6.0", "0.7.0"} {
		t.Run(release, func(t *testing.T) { catchFalseClaims(t, release) })
	}
}

func catchFalseClaims(t *testing.T, release string) {
	s := startPlantedSite(t, upgrade.Programs(t, checkout.MustFindRoot(t), release))
	for _, known := range falseClaims {
		if known.release != release {
			continue
		}

		t.Run(known.name, func(t *testing.T) {
			s.playTrial(t, known.script, func(faults []judge.Fault) { wantBroken(t, faults, known.broken) })
		})
	}

	// What that release reports correctly must pass.
	s.runTrial(t, "true claims", newTrialScript(accountCopy, regular, plantWay, revokeAsJSON, removeOther))
}

// wantBroken prints the faults, and the output that first broke each rule.
func wantBroken(t *testing.T, faults []judge.Fault, want []string) {
	var got []string
	for _, f := range faults {
		if slices.Contains(got, f.Rule) {
			f.Extract = nil
		} else {
			got = append(got, f.Rule)
		}
		t.Log(f)
	}

	for _, rule := range want {
		if !slices.Contains(got, rule) {
			t.Errorf("broken rules %q, want %q among them", got, rule)
		}
	}
}
