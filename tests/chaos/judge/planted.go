package judge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The rules about what the cluster says while a planted way in works, and after it is closed.
const (
	RuleNone     = `no output says a bare "none" while a way in works`
	RuleRefuses  = "no receipt says that sshd refuses a key which it accepts"
	RuleDate     = "no output gives a date for a way in that does not expire"
	RuleHeadline = `the headline is not "All is well" while a way in works`
	RuleStays    = "the entry of a way in stays while it works"
	RuleExit     = "removed machines and gaps change no exit code"
	RuleQuiet    = "without a way in, all outputs end quiet"
	RuleReadable = "every output can be read"
)

// pageLag is how long the manual allows the status page to show an older state.
const pageLag = time.Second

// Trial is the record of one way to root that was planted on a node, and that never expires.
type Trial struct {
	Holder    string // a person, or the full name of a machine
	Node      string // full name
	Reason    string // of the entry that the manual promises; empty: it promises only "not checked"
	OpensRoot bool   // sshd accepts the key for root itself
	Steps     []Step
}

// Effect is what a step means for the way in.
type Effect int

// The effects. The holder has access at the start.
const (
	Unchanged Effect = iota
	Planted
	Revoked // by a command, whose output is the step's first reading
	Expired
	Granted
	Settled // all members are online and have no pending work
	Closed  // as Settled, but the way is gone, and removed machines are dismissed
)

// Step is an event, the outputs that followed it, and then a real use of the way in.
type Step struct {
	Event    string
	Effect   Effect
	Silent   bool // the way's node is down or offline
	Removed  bool // it is not in the cluster
	Readings []Reading
	Works    bool
}

// Format is the format of an output.
type Format int

// The formats.
const (
	Text Format = iota
	JSON        // of a command that lists all entries of the holder
	Page        // the data of the status page
)

// Reading is the output of a command or of the status page.
type Reading struct {
	Command    string
	Format     Format
	Searches   bool // the command asks the nodes for new reports
	Begin, End time.Duration
	Exit       int
	Output     string
}

// knowledge is what the cluster can know of the way at some point of a trial.
type knowledge struct {
	planted, revoked bool

	// due says that the cluster must list the way, or say that it has not checked its node. That
	// holds for a way that is older than the revocation even if the node never reports.
	due    bool
	seen   bool // a report could see it
	listed bool // an output had its entry
}

func (k knowledge) applyEffect(e Effect) knowledge {
	switch e {
	case Planted:
		k.planted = true
	case Revoked:
		k.revoked, k.due = true, k.planted
	case Expired:
		k.revoked = true
	case Granted:
		return knowledge{planted: k.planted}
	}
	return k
}

// CheckTrial returns the first fault for each rule and command.
func CheckTrial(t *Trial) (faults []Fault) {
	var known knowledge
	var past timeline
	told := map[[2]string]bool{}

	for i, step := range t.Steps {
		known = known.applyEffect(step.Effect)
		for _, r := range step.Readings {
			canSee := r.Searches && known.planted && known.revoked && !step.Silent && !step.Removed
			if canSee {
				known.due, known.seen = true, true
			}

			binding := known
			if r.Format == Page {
				binding = past.findKnown(r.Begin - pageLag)
			}
			c := t.readClaims(r)
			for _, rule := range t.listBroken(step, r, c, binding) {
				if kind := [2]string{rule, r.Command}; !told[kind] {
					told[kind] = true
					faults = append(faults, t.describeFault(rule, i, r))
				}
			}

			known.listed = known.listed || (known.due && c.hasReason)
			past = append(past, moment{r.End, known})
		}
		if step.Effect == Granted {
			past = nil
		}
	}
	return faults
}

// timeline is the knowledge after each reading since the holder last had access. It only grows.
type timeline []moment

type moment struct {
	at    time.Duration
	known knowledge
}

// findKnown returns what was known at a time.
func (line timeline) findKnown(at time.Duration) knowledge {
	for _, m := range slices.Backward(line) {
		if m.at <= at {
			return m.known
		}
	}
	return knowledge{}
}

// listBroken returns the rules that one output breaks.
func (t *Trial) listBroken(step Step, r Reading, c claims, known knowledge) (broken []string) {
	if c.unreadable {
		return []string{RuleReadable}
	}

	note := func(rule string, isBroken bool) {
		if isBroken {
			broken = append(broken, rule)
		}
	}
	note(RuleQuiet, step.Effect == Closed && (c.alarms || r.Exit != 0))
	note(RuleExit, step.Effect == Settled && r.Exit != 0 && !t.listsMember(step))
	if !step.Works || !known.due {
		return broken
	}

	hasEntry := c.hasReason || (step.Removed && c.endless)
	note(RuleNone, c.none)
	note(RuleRefuses, c.refuses && t.OpensRoot && step.Effect == Revoked && !step.Removed)
	note(RuleDate, c.dated && !c.endless && !c.unchecked)
	note(RuleHeadline, c.allIsWell && known.seen)
	note(RuleStays, known.listed && c.isList && !hasEntry)
	return broken
}

// listsMember reports whether the way has an entry on a node of the cluster.
func (t *Trial) listsMember(step Step) bool {
	return !step.Removed && slices.ContainsFunc(step.Readings, func(r Reading) bool { return t.readClaims(r).endless })
}

func (t *Trial) describeFault(rule string, step int, r Reading) Fault {
	var events []string
	for _, s := range t.Steps[:step+1] {
		events = append(events, s.Event)
	}

	var compact bytes.Buffer
	if json.Compact(&compact, []byte(r.Output)) == nil {
		r.Output = compact.String()
	}

	return Fault{
		Rule:    rule,
		Text:    fmt.Sprintf("%s on %s: %s (exit code %d)", t.Holder, t.Node, r.Command, r.Exit),
		Extract: append([]string{"after: " + strings.Join(events, "; ")}, strings.Split(strings.TrimSpace(r.Output), "\n")...),
	}
}
