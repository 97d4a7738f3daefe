package vcluster

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// refusalLimit is the time within which a command fails "at once".
const refusalLimit = 5 * time.Second

// canVotersAgree reports whether a majority of the voters runs and has clocks within the allowance,
// at a date that a map can have.
func (h *clockHistory) canVotersAgree() bool {
	voters := h.listCurrentVoters()
	return slices.ContainsFunc(voters, func(slowest *Node) bool {
		agreeing := 0
		for _, n := range voters {
			if ahead := n.ClockOffset() - slowest.ClockOffset(); n.Up() && ahead >= 0 && ahead <= h.allowance*95/100 {
				agreeing++
			}
		}
		return 2*agreeing > len(voters) && slowest.now().Year() >= 2000
	})
}

// readGauge returns false if the daemon does not serve the metric.
func (h *clockHistory) readGauge(d monitored, name string) (float64, bool) {
	_, page := h.getMonitorPage(d, "/metrics")
	_, value, _ := strings.Cut(page, "\n"+name+" ")
	value, _, _ = strings.Cut(value, "\n")
	number, err := strconv.ParseFloat(value, 64)
	return number, err == nil
}

func (h *clockHistory) readTerm() (term float64) {
	for _, n := range h.Up() {
		own, _ := h.readGauge(n.Masterd(), "rolekey_raft_term")
		term = max(term, own)
	}
	return term
}

// runJob submits a job once, and waits for its end.
func (h *clockHistory) runJob(n *Node, op string, request any) (job *state.Job, err error) {
	var id int64
	if h.watchDuring(func() { id, err = h.submitOp(n, op, request) }); err != nil {
		return nil, err
	}
	err = h.watchUntil(2*Limit, func() error {
		st, err := n.Masterd().State()
		if err != nil {
			return err
		}
		if job = st.Jobs[id]; job == nil || !job.Status.Ended() {
			return fmt.Errorf("job %d has not ended", id)
		}
		return nil
	})
	if err == nil && job.Status != state.JobSuccess {
		err = errors.New(job.Error)
	}
	return job, err
}

// probeReadings checks the metric, and that a single wrong clock is blamed, and no other.
func (h *clockHistory) probeReadings() {
	for _, n := range h.Nodes {
		seconds, _ := h.readGauge(n.findNoded(), "rolekey_clock_skew_seconds")
		if skew := time.Duration(seconds * float64(time.Second)); !h.misled && (skew-n.ClockOffset()).Abs() > h.allowance*3/2 {
			h.fail(ruleReadings, "the clock of %s is off by %v, and its metric says %v", n.Short(), n.ClockOffset(), skew)
		}
	}
	wrong := slices.DeleteFunc(slices.Clone(h.Nodes), func(n *Node) bool { return n.ClockOffset().Abs() < time.Second })
	if len(wrong) != 1 || wrong[0].ClockOffset().Abs() < h.lease {
		return
	}
	h.checkNodeStatus(wrong[0])
	if m, err := h.one(); err == nil && h.canVotersAgree() {
		h.checkVerifyBlames(m, wrong[0])
	}
}

// checkNodeStatus: a node that is days ahead of the voters gives both dates.
func (h *clockHistory) checkNodeStatus(n *Node) {
	if h.misled || n.ClockOffset() < 2*day {
		return
	}
	s, err := n.Status()
	h.must(err)
	for _, date := range []time.Time{n.now(), time.Now()} {
		if !strings.Contains(s.Problem, date.UTC().Format(time.DateOnly)) {
			h.fail(ruleReadings, "noded status on %s lacks the date of %v: %s", n.Short(), date, s.Problem)
		}
	}
}

func (h *clockHistory) checkVerifyBlames(master, wrong *Node) {
	h.note("verify --repair, on %s", master.Short())
	job, err := h.runJob(master, opcode.ClusterVerify, wire.Verify{ErrorCodes: true, Repair: true})
	if job == nil {
		h.fail(ruleReadings, "verify does not run: %v", err)
		return
	}
	var report string
	for _, e := range slices.Concat(job.Log...) {
		report += e.Text + "\n"
	}
	for _, n := range h.Nodes {
		if blamed := strings.Contains(report, ":ENODETIME:node:"+string(n.Name)); blamed != (n == wrong) {
			h.fail(ruleReadings, "the clock of %s is wrong; verify blames %s: %t\n%s", wrong.Short(), n.Short(), blamed, report)
		}
		if !h.latest[n].view.Fresh && strings.Contains(report, "REPAIRED:ENODEMAP:node:"+string(n.Name)) {
			h.fail(ruleHealing, "%s is still stale after\n%s", n.Short(), report)
		}
	}
}

// probeFailover: there is no storm of elections, and a failover works or leaves the master in office.
func (h *clockHistory) probeFailover() {
	voters := h.listCurrentVoters()
	term := h.readTerm()
	h.watchFor(h.lease / 2)
	if elections := h.readTerm() - term; elections > 2 {
		h.fail(ruleSeconds, "%v elections in %v", elections, h.lease/2)
	}
	master, err := h.one()
	heir := pickOne(h.dice, voters...)
	if err != nil || heir == master {
		return
	}
	term = h.readTerm()
	h.watchDuring(func() { _, err = heir.failover("") })
	h.note("failover from %s to %s: error %v", master.Short(), heir.Short(), err)
	if err != nil && h.canVotersAgree() && h.readTerm() != term {
		h.fail(ruleSeconds, "a failover to %s failed, but deposed the master: %v", heir.Short(), err)
	}
	if allRight := len(slices.DeleteFunc(voters, h.isRight)) == 0; err != nil && allRight {
		h.fail(ruleSeconds, "a failover to %s failed within the allowance: %v", heir.Short(), err)
	}
	h.watchFor(h.lease / 2) // the master learns the clocks of all nodes
}

// probeRemoval removes a person, in half of the cases while a node is down.
func (h *clockHistory) probeRemoval() {
	if !h.canVotersAgree() {
		h.checkRefusal("bob")
		return
	}
	if n := pickOne(h.dice, h.Nodes...); h.tossCoin() && n.ready() != nil {
		h.note("%s is down during the removal", n.Short())
		h.lostCount[n] = true
		n.Crash()
		defer n.Start()
		h.watchFor(h.lease / 2)
	}
	if h.canVotersAgree() {
		h.checkRemoval("bob")
	} else {
		h.checkRefusal("bob")
	}
}

// checkRefusal: although the voters' clocks are too far apart, one of them removes the person, or
// says at once why it cannot and what to do.
func (h *clockHistory) checkRefusal(person string) {
	var answers []string
	for _, n := range h.listCurrentVoters() {
		if !n.Up() {
			continue
		}
		began := time.Now()
		_, err := h.runJob(n, opcode.ClusterAdmin, remove(person))
		h.note("remove %s, on %s: error %v", person, n.Short(), err)
		if err == nil {
			return
		}
		text := err.Error()
		if coded, ok := errors.AsType[*cluster.Error](err); ok {
			text += "; " + coded.Hint
		}
		if time.Since(began) <= refusalLimit && strings.Contains(text, "clock") && strings.Contains(text, "noded deny") {
			return
		}
		answers = append(answers, fmt.Sprintf("%s after %v: %s", n.Short(), time.Since(began), text))
	}
	h.fail(ruleSeconds, "no voter names the clocks and noded deny at once: %q", answers)
}

// checkRemoval: the removal reaches every running node, and tells the truth about the others.
func (h *clockHistory) checkRemoval(person string) {
	var job *state.Job
	master, err := h.one()
	if err == nil {
		h.note("remove %s, on %s", person, master.Short())
		job, err = h.runJob(master, opcode.ClusterAdmin, remove(person))
	}
	if err != nil {
		h.fail(ruleSeconds, "most voters are within the allowance, but a removal fails: %v", err)
		return
	}
	for _, n := range h.Nodes {
		switch {
		case !h.accepts(n, person):
		case n.Up():
			h.fail(rulePins, "the removal of %s did not reach %s: %v", person, n.Short(), job.Unreachable)
		default:
			h.checkStatedEnd(n, person)
		}
	}
}

func (h *clockHistory) checkStatedEnd(n *Node, person string) {
	list := h.readRemaining()
	i := slices.IndexFunc(list, func(e remaining.Entry) bool { return e.Node == n.Name && e.Holder.Name == person })
	if i < 0 {
		h.fail(ruleReadings, "%s admits %s, and the master does not say so: %v", n.Short(), person, list)
		return
	}
	trueEnd := h.readExpiries(n)[string(h.keys[person].Blob)].Add(-n.ClockOffset())
	if stated := list[i].Until; stated != nil && !h.misled && stated.Before(trueEnd) {
		h.fail(ruleReadings, "the access of %s to %s ends at %v, but the master promises %v", person, n.Short(), trueEnd, *stated)
	}
}
