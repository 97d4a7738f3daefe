package chaos

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/waittest"
)

// trial carries out one trialScript.
type trial struct {
	*plantedSite
	trialScript
	record           judge.Trial
	key              string // the file of the holder's key
	planted, revoked bool
	wasMissed        bool // a node was out of service during the last verify
	isAdmin          bool // the holder is on the list of administrators, perhaps expired or with another key
}

var (
	listCommands   = []string{"gnt-cluster remaining", "gnt-cluster remaining --json", "gnt-cluster remaining --entries"}
	verifyCommands = []string{"gnt-cluster verify", "gnt-cluster verify --json"}
)

// playTrial carries out a script, closes its way, and puts all nodes back into service. It passes the
// broken rules to report, even if a command fails.
func (s *plantedSite) playTrial(t *testing.T, script trialScript, report func([]judge.Fault)) {
	s.t = t
	r := &trial{plantedSite: s, trialScript: script}
	defer func() { report(judge.CheckTrial(&r.record)) }()

	t.Logf("%s on %s: %q", r.way.name, formatNode(r.node), r.events)
	r.prepareWay()
	for _, e := range r.events {
		effect, readings := r.causeEvent(e)
		r.recordStep(e.String(), effect, readings)
	}

	if r.planted {
		r.askEverything()
		r.runScript(r.node, r.way.close)
	}
	r.awaitQuiet()
}

func (r *trial) formatScript(script string) string {
	return fmt.Sprintf("p=%s node=%s\n%s%s", r.key, formatNode(r.node), wayShell, script)
}

func (r *trial) runScript(node int, script string) {
	if script != "" {
		r.nodes[node].Must(r.t, r.formatScript(script))
	}
}

// tryWay reports whether the holder gets in.
func (r *trial) tryWay() bool {
	return siteRunner.RunCommand(r.t, r.nodes[regular], r.formatScript(r.way.use)).Code == 0
}

// prepareWay configures sshd, and gives the holder access.
func (r *trial) prepareWay() {
	r.key = r.makeKey("holder")
	r.record = judge.Trial{Holder: r.key, Node: formatNode(r.node), Reason: r.way.reason, OpensRoot: r.way.opensRoot}
	r.runScript(r.node, r.way.prepare)

	// A source is listed after any removal, unless an earlier trial has dismissed it.
	if r.way.isSource {
		removal := r.change("gnt-cluster admin remove " + r.addPerson("other"))
		if id := regexp.MustCompile(`source-\w+`).FindString(removal.Output); id != "" {
			r.change("gnt-cluster remaining dismiss " + id)
		}
	}

	if !r.way.ofMachine {
		r.grantKeys(r.key)
		return
	}
	r.record.Holder = formatNode(regular)
	r.runScript(regular, "cp $p .ssh/id_ed25519")
	r.change("gnt-node modify -C yes " + r.record.Holder)
	r.awaitIdle()
}

// recordStep reads the status, and then tries the way. So all readings were made while it worked.
func (r *trial) recordStep(event string, effect judge.Effect, readings []judge.Reading) {
	// While the holder has access nothing is judged, and a reader would make the master ask the nodes.
	if r.revoked {
		readings = append(readings, r.readStatus()...)
	}

	step := judge.Step{
		Event:    event,
		Effect:   effect,
		Silent:   r.absent.includes(r.node),
		Removed:  r.absent.includes(r.node) && r.absent.removed,
		Readings: readings,
		Works:    r.planted && r.tryWay(),
	}
	r.record.Steps = append(r.record.Steps, step)
	if r.planted && !step.Works {
		r.t.Fatalf("after %q the way in fails, want that it works", event)
	}
}

// causeEvent returns what an event means for the way, and the outputs of its commands.
func (r *trial) causeEvent(e trialEvent) (effect judge.Effect, readings []judge.Reading) {
	switch e.kind {
	case plantWay:
		r.runScript(r.node, r.way.plant)
		r.runScript(regular, r.way.connect)
		r.planted = r.way != noWay
		effect = judge.Planted
	case revoke, revokeAsJSON, revokeOnTerminal:
		return r.revokeAccess(e.kind)
	case expire:
		r.expirePerson(r.key)
		r.revoked = true
		effect = judge.Expired
	case grantAgain:
		r.grantAccess()
		effect = judge.Granted
	case grantOtherKey:
		r.grantKeys(r.makeKey("new"))
	case removeOther, returnOther:
		other := r.addPerson("other")
		readings = append(readings, r.change("gnt-cluster admin remove "+other))
		if e.kind == returnOther {
			r.setKeys("add", other, other)
		}
	case restartAndRemove:
		other := r.addPerson("other")
		r.runScript(r.node, "systemctl restart rolekey-noded")
		readings = append(readings, r.change("gnt-cluster admin remove "+other))
	case expireOther:
		r.expirePerson(r.addPerson("other"))
	case askNodes:
		readings = r.search(listCommands...)
	case failOver:
		r.moveMaster()
	case bringBack:
		r.endAbsence()
	default:
		readings = r.disturbNode(e)
	}
	return effect, readings
}

// grantKeys makes the holder an administrator with exactly these keys.
func (r *trial) grantKeys(files ...string) {
	verb := "add"
	if r.isAdmin {
		verb = "modify"
	}
	r.setKeys(verb, r.record.Holder, files...)
	r.isAdmin = true
}

func (r *trial) grantAccess() {
	r.revoked = false
	if r.way.ofMachine {
		r.change("gnt-node modify -C yes " + r.record.Holder)
	} else {
		r.grantKeys(r.key, r.makeKey("second"))
	}
}

func (r *trial) revokeAccess(kind trialKind) (judge.Effect, []judge.Reading) {
	command := "gnt-cluster admin remove " + r.record.Holder
	if r.way.ofMachine {
		r.moveMasterFrom(regular)
		command = "gnt-node modify -C no " + r.record.Holder
	}

	switch kind {
	case revokeAsJSON:
		command += " --json"
	case revokeOnTerminal:
		command = "script -qec '" + command + "' /dev/null"
	}
	output := r.change(command)
	output.Searches = true

	effect := judge.Revoked
	if r.revoked {
		effect = judge.Unchanged
	}
	r.revoked, r.isAdmin = true, false
	return effect, []judge.Reading{output}
}

// expirePerson lets a person's access expire, and waits until the master's page says so.
func (r *trial) expirePerson(name string) {
	r.change("gnt-cluster admin modify " + name + " --until 4s")
	ended := regexp.MustCompile(`"name":"` + name + `"[^{}]*"ended":true`)
	siteWait.UntilTrue(r.t, "the expiry of "+name, func() bool { return ended.MatchString(r.readPage().Output) })
}

func (r *trial) moveMasterFrom(node int) {
	if r.master == node {
		r.moveMaster()
	}
}

func (r *trial) disturbNode(e trialEvent) (readings []judge.Reading) {
	switch e.kind {
	case restartNoded:
		r.runScript(e.node, "systemctl restart rolekey-noded")
	case restartMasterd:
		r.runScript(e.node, "systemctl restart rolekey-masterd")
	case stopNode:
		r.runScript(e.node, "systemctl stop rolekey-masterd rolekey-noded")
	case setOffline:
		r.moveMasterFrom(e.node)
		readings = append(readings, r.change("gnt-node modify --offline=yes "+formatNode(e.node)))
	case replaceNode:
		r.moveMasterFrom(e.node)
		r.replaceMachine(e.node)
	case removeNode:
		r.moveMasterFrom(e.node)
		readings = append(readings, r.change("gnt-node remove "+formatNode(e.node)))
	}

	r.absent = r.absent.applyEvent(e)
	return append(readings, r.awaitMaster())
}

// askEverything runs all commands that list access. Verify runs only here, because its findings stay
// in the status, where they would hide a false "All is well".
func (r *trial) askEverything() {
	effect := judge.Unchanged
	if !r.absent.exists() || r.absent.removed {
		r.awaitIdle()
		effect = judge.Settled
	}

	readings := slices.Concat(r.search(listCommands...), r.readStatus(), r.search(verifyCommands...))
	r.wasMissed = r.absent.down || r.absent.offline
	r.recordStep("remaining and verify", effect, readings)
}

// awaitQuiet records the outputs of the site without the way. The status must become quiet by itself,
// unless it holds the findings of a verify, or names a node that a verify missed.
func (r *trial) awaitQuiet() {
	r.endAbsence()
	r.dismissKnownCA()
	if r.planted {
		siteWait.UntilTrue(r.t, "the way to close", func() bool { return !r.tryWay() })
	}
	if r.planted || r.wasMissed {
		r.search("gnt-cluster verify")
	}

	// If the wait runs out, the judge reports the last readings.
	step := judge.Step{Event: "close the way, and bring all nodes back", Effect: judge.Closed}
	_, _ = waittest.Wait{Limit: 90 * time.Second}.Poll(r.t.Context(), waittest.Check(func() bool {
		step.Readings = r.readStatus()
		return len(judge.CheckTrial(&judge.Trial{Steps: []judge.Step{step}})) == 0
	}))

	step.Readings = append(step.Readings, r.search(listCommands...)...)
	if !r.planted {
		step.Readings = append(step.Readings, r.search("gnt-cluster verify --json")...)
	}
	r.record.Steps = append(r.record.Steps, step)
}
