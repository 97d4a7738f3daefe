package chaos

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
)

// episode is a part of a history in which one node has some setbacks and one blow. People work before the
// blow, after it, and after the setbacks. A search ends the episode.
type episode struct {
	role     nodeRole
	setbacks []*setback
	blow     *blow
	hasBurst bool
}

// nodeRole selects the node of an episode by its role when the episode begins.
type nodeRole string

const (
	onMaster   nodeRole = "the master"
	onFollower nodeRole = "a candidate"
	onRegular  nodeRole = "the regular node"
)

func (e episode) String() string {
	var parts []string
	for _, b := range e.setbacks {
		parts = append(parts, b.name)
	}
	if e.hasBurst {
		parts = append(parts, "a burst of logins")
	}
	return string(e.role) + ": " + strings.Join(append(parts, e.blow.name), ", ")
}

// drawEpisodes returns an episode for each blow, in random order. A calm history has no faults.
func drawEpisodes(dice *rand.Rand, isCalm bool) (episodes []episode) {
	blows, groups := allBlows, setbackGroups
	if isCalm {
		blows, groups = calmBlows, [][]*setback{{stoppedNoded, stoppedMasterd}}
	}

	for _, i := range dice.Perm(len(blows)) {
		e := episode{role: pick(dice, []nodeRole{onMaster, onFollower, onRegular}), blow: blows[i], hasBurst: dice.IntN(5) == 0}
		for _, group := range groups {
			if !e.blow.needsHealth && dice.IntN(5) < 2 {
				e.setbacks = append(e.setbacks, pick(dice, group))
			}
		}
		episodes = append(episodes, e)
	}
	return episodes
}

// findCombinedHarm returns the harm that only the combination of the blow and a setback can do.
func (e episode) findCombinedHarm() harm {
	losesLines := e.blow.endsDaemons || slices.ContainsFunc(e.setbacks, func(b *setback) bool { return b.stops != "" })
	switch {
	case slices.Contains(e.setbacks, fullDisk) && losesLines:
		return harm{isFault: true, logins: true, changes: true}
	case slices.Contains(e.setbacks, volatileJournal) && e.blow.boots:
		return blinding
	}
	return harmless
}

// recordHarm lists a fault that lasts until the end of the present episode. Its period begins with the episode,
// because the search at the end of the previous one has made all nodes write their records.
func (s *auditSite) recordHarm(node int, name string, h harm) {
	if !h.isFault {
		return
	}

	d := judge.Disturbance{Node: formatNode(node), Name: name, LosesLogins: h.logins, LosesChanges: h.changes}
	if !h.isRetrospective {
		d.Since = s.episodeStart
	}
	s.ledger.Disturbances = append(s.ledger.Disturbances, d)
}

// endHarm ends the periods of all faults.
func (s *auditSite) endHarm() {
	for i := range s.ledger.Disturbances {
		if d := &s.ledger.Disturbances[i]; d.Until.IsZero() {
			d.Until = time.Now()
		}
	}
}

func (s *auditSite) judgeSearch(person string) { s.faults = append(s.faults, s.search(person)...) }

func (s *auditSite) findNode(role nodeRole) int {
	switch role {
	case onMaster:
		return s.master
	case onFollower:
		return s.pickFollower()
	}
	return s.regular
}

func (s *auditSite) playEpisode(e episode) {
	node := s.findNode(e.role)
	s.episodeStart = time.Now()
	s.logf("EPISODE on %s, %s", formatNode(node), e)

	s.isFailing = len(e.setbacks) > 0
	for _, b := range e.setbacks {
		s.recordHarm(node, b.name, b.harm)
		s.nodes[node].Must(s.t, b.begin)
		if b.stops != "" {
			s.stopped[b.stops] = node
		}
	}
	s.recordHarm(node, "a combination", e.findCombinedHarm())
	if slices.Contains(e.setbacks, fullDisk) {
		s.logInUnmanaged(node, loginsPerPage)
	}
	s.work(node, e.hasBurst)

	s.logf("%s", e.blow.name)
	s.isFailing = !e.blow.needsHealth
	s.recordHarm(node, e.blow.name, e.blow.harm)
	e.blow.strike(s, node)
	s.work(node, false)

	s.endSetbacks(e, node)
	s.isFailing = false
	s.awaitIdle()
	s.endHarm()

	s.logInAsPerson(node, 1)
	s.judgeSearch("")
}

// endSetbacks ends the setbacks in reverse order, so that the daemons run again first. It searches before it
// ends any other setback, because noded can know of a setting only if it runs while the setting lasts.
func (s *auditSite) endSetbacks(e episode, node int) {
	for _, b := range slices.Backward(e.setbacks) {
		if b.stops == "" {
			s.awaitMaster()
			s.judgeSearch("")
		}

		s.logf("it ends that %s", b.name)
		s.nodes[node].Must(s.t, b.end)
		if b.stops != "" {
			delete(s.stopped, b.stops)
			s.awaitAnswer(node)
		}
	}
}

// awaitAnswer waits until the master reaches a node whose daemon has just started.
func (s *auditSite) awaitAnswer(node int) {
	s.awaitMaster()
	s.nodes[s.master].Await(s.t, "gnt-node list --on-master --no-headers -o reachable "+formatNode(node)+" | grep Y")
}

// playEpisodes plays episodes until an answer breaks a rule, and returns the broken rules.
func (s *auditSite) playEpisodes(t *testing.T, dice *rand.Rand, episodes ...episode) []judge.Fault {
	s.t = t
	s.dice = dice
	s.faults = nil

	for _, e := range episodes {
		if s.playEpisode(e); len(s.faults) > 0 {
			return s.faults
		}
	}
	s.judgeSearch(lastOfTeam)
	s.judgeAftermath()
	return s.faults
}

// judgeAftermath logs in to each node, and then searches only the time after that. No earlier fault may cause
// a finding for this time.
func (s *auditSite) judgeAftermath() {
	for node := range s.nodes {
		s.logInUnmanaged(node, 1) // a period in which noded could not see logins lasts until sshd's next line
	}
	s.judgeSearch("")

	after := *s
	after.since = time.Now()
	after.ledger = judge.Ledger{OwnKeys: s.ledger.OwnKeys}
	s.faults = append(s.faults, after.search("")...)
}
