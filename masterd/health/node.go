package health

import (
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// joinGracePeriod is how long a node may take to join the cluster before the delay is reported as a
// fault.
const joinGracePeriod = time.Minute

// symptom is a condition found on a node, with optional details.
type symptom struct {
	Condition Condition
	Detail    string
}

type symptoms []symptom

func (list *symptoms) addIf(found bool, c Condition, detail string) {
	if found {
		*list = append(*list, symptom{c, detail})
	}
}

func (f *Facts) assessNode(n *state.Node, wrongClock finding.List) Node {
	c := f.Contacts[n.UUID]
	list := f.examineNode(n, &c)
	list.addIf(len(wrongClock) > 0 && !c.Evicted, WrongClock, "")
	list.addIf(len(list) == 0, Healthy, "")
	slices.SortStableFunc(list, func(a, b symptom) int { return a.Condition.rank() - b.Condition.rank() })

	isSilenceExpected := c.Evicted || (c.Locked && !c.Failed)
	isAbsent := c.Masterd == MasterdSilent || c.Masterd == MasterdRefusing
	node := Node{ID: n.UUID, Name: n.Name, Voter: n.Voter, VoterDown: n.Voter && isAbsent && !isSilenceExpected}

	for _, s := range slices.CompactFunc(list, func(a, b symptom) bool { return a.Condition == b.Condition }) {
		found := s.Condition.makeFinding(n, s.Detail)
		switch {
		case s.Condition == WrongClock:
			found = wrongClock[0]
		case s.Condition == Stale && c.Clock.ExplainsStaleMap(f.State.FeatureLevel, f.readLease()):
			found.Remedies = []finding.Remedy{fixClockAdvice}
		case s.Condition == Unreachable:
			found.Remedies = c.Silence.ListAllRemedies(f.State, n, AdviseIfGone(n, f.Contacts[f.State.Master].TooFewAnswers))
		case s.Condition == RefusesLog:
			found.Remedies = RefusesLog.ListRemediesIn(f.State, n)
		case s.Condition == NeedsTrust:
			found.Remedies = []finding.Remedy{AdviseTrust(n.Name, f.State.Head().Hash)}
		}
		node.Findings = append(node.Findings, found)
	}
	return node
}

// examineNode returns the symptoms of node n, given the master's last contact c with it. If the node
// has stopped responding, the data from its last response is ignored.
func (f *Facts) examineNode(n *state.Node, c *Contact) (list symptoms) {
	switch {
	case n.Flags.Offline:
		return symptoms{{Condition: Offline}}
	case !n.Joined && f.Now.Sub(n.MTime).Abs() < joinGracePeriod:
		return symptoms{{Condition: Joining}}
	case !n.Joined:
		return symptoms{{Condition: NotJoined}}
	case c.Evicted:
		// Report no other conditions, because their remedies would tell the administrator to log in to
		// the evicted node.
		return symptoms{{Condition: Evicted}}
	case c.Failed && c.Code == cluster.CodeTooOld:
		list = symptoms{{Condition: TooOld}}
	case c.Failed && c.Code == cluster.CodeMapFork:
		list = symptoms{{Fork, "it refuses the master's maps"}}
	case c.Failed && c.Code == cluster.CodeMapOlder && f.recentMaps.areAllAfter(c.Version):
		// Right after a change, this refusal only means that the new map has arrived before an older beacon.
		list = append(f.examineAnswer(n, c), symptom{Condition: Updating})
	case c.Failed && c.Code == cluster.CodeMapOlder:
		list = symptoms{{Fork, "it claims to have a newer map than the master"}}
	case c.Failed && (c.Code == cluster.CodeMapUnconfirmed || c.Code == cluster.CodeTrustExpired):
		list = symptoms{{Condition: NeedsTrust}}
	case c.Failed && c.Silence == Slow:
		list = symptoms{{Condition: TooSlow}}
	case c.Failed:
		list = symptoms{{Unreachable, ExplainSilence(strings.TrimPrefix(c.Error, string(n.Name)+": "))}}
	case c.Version.IsZero() && f.hasJustAdded(n):
		list = symptoms{{Condition: Joining}}
	case !f.Leads || c.Version.IsZero():
		list = symptoms{{Condition: Unknown}}
	default:
		list = f.examineAnswer(n, c)
	}

	return slices.Concat(list, f.examineGrants(n), f.examineHostKeys(n))
}

// hasJustAdded reports whether this master has added node n within the last joinGracePeriod. Such a node
// is recorded as joined a moment before it answers the master's first call.
func (f *Facts) hasJustAdded(n *state.Node) bool {
	return !f.Since.IsZero() && n.CTime.After(f.Since) && f.Now.Sub(n.CTime).Abs() < joinGracePeriod
}

// examineAnswer returns the symptoms in the last response of node n.
func (f *Facts) examineAnswer(n *state.Node, c *Contact) symptoms {
	return slices.Concat(f.examineMap(c), examineMachine(c), f.examineCandidate(n, c))
}

func (f *Facts) examineMap(c *Contact) (list symptoms) {
	behind := f.State.Head().Version.Newer(c.Version) || c.Applying
	isInTime := behind && c.ApplyingFor < GracePeriod && f.recentMaps.areAllAfter(c.Version)
	list.addIf(isInTime, Updating, "")
	list.addIf(behind && !isInTime, Behind, "")
	list.addIf(!c.Fresh, Stale, "")
	list.addIf(c.HasFork, Fork, "")
	list.addIf(c.Overruled, Overruled, "")
	return list
}

func examineMachine(c *Contact) (list symptoms) {
	list.addIf(c.Unwritable != "", CannotWrite, c.Unwritable)
	list.addIf(c.Unenforced != "" && c.Unwritable == "", NotEnforcing, c.Unenforced)
	list.addIf(c.Unstored != "", CannotStore, c.Unstored)
	list.addIf(c.Refusal != "", SSHDRefuses, c.Refusal)
	list.addIf(c.Denied != "", Denying, "denied: "+c.Denied)
	return list
}

func (f *Facts) examineCandidate(n *state.Node, c *Contact) (list symptoms) {
	switch {
	case !n.Flags.MasterCandidate:
		return nil
	case c.Locked:
		// Skip the other checks: the masterd of a locked node cannot respond, and the node gets an SSH
		// key once it is unlocked.
		return symptoms{{Condition: Locked}}
	}

	// A node starts its masterd, and gets a shared SSH key, only after the map that promotes it.
	lacksPart := c.Masterd == MasterdUnknown || c.Masterd == MasterdSilent || c.NoSSHKey
	isStarting := lacksPart && f.recentMaps.havePromoted(n.UUID)
	list.addIf(isStarting, Updating, "it is becoming a master candidate")
	list.addIf(c.Masterd == MasterdUnknown && !isStarting, Unknown, "")
	list.addIf(c.Masterd == MasterdSilent && !isStarting, MasterdDown, "")
	list.addIf(c.Masterd == MasterdRefusing, RefusesLog, "")
	list.addIf(c.Disk != "", CannotStore, c.Disk)
	list.addIf(c.Masterd == MasterdStuck, CannotStore, "its masterd does not store raft's log")

	lacksKey := c.NoSSHKey && !isStarting
	list.addIf(lacksKey && c.Unlocking, Unlocking, "")
	list.addIf(lacksKey && !c.Unlocking && !c.Masterd.ExplainsMissingSSHKey(f.State), NoSSHKey, "")
	return list
}

func (f *Facts) examineGrants(n *state.Node) (list symptoms) {
	names, renamed := f.State.Withheld(n.UUID)
	list.addIf(!n.HeldGrants.IsZero(), GrantsHeld, "")
	if n.AwaitsPromotion() {
		list = append(list, symptom{FormerCandidate, DescribeFormerCandidate(f.State, n)})
	}
	list.addIf(len(names) > 0, GrantsWithheld, "withheld: "+strings.Join(names, ", "))
	list.addIf(renamed, GrantsWithheld, "its certificates have its former name or addresses")
	return list
}
