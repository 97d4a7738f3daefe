package leader

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
	"rolekey/internal/safetext"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// contactTable stores each node's last acknowledgement of a map or beacon. A new master starts with an
// empty table. A node that has not answered yet is assumed to trust its map for as long as the
// cluster's lease settings allow.
type contactTable struct {
	mu    sync.Mutex // guards nodes and until
	nodes map[cluster.NodeID]Contact
	// until is the time at which the lease granted by the newest beacon expires. This expiry also
	// applies to nodes that do not answer this master, since they may have received that beacon from
	// other nodes.
	until time.Time

	clocks nodeClocks
}

// Contact is what the master has learned from delivering maps and beacons to one node. It is a copy, so
// it needs no lock. It holds the node's last answer and the failures since then:
//
//	At     Failures
//	zero   0          no delivery has finished in this term
//	zero   > 0        the node has not acknowledged anything to this master
//	set    0          the node is considered reachable, and Ack is its latest answer
//	set    > 0        the node has stopped answering or refuses deliveries; Ack may be outdated
//
// An answer resets Failures. A failure does not discard the last answer, because the leases in it are
// needed to compute how long the node may trust an old map.
//
// The master gives up on a node that keeps failing or answering slowly. Such a node still gets every
// map, but publications normally do not wait for it; see isAwaited. They wait for it again after one
// quick answer or a call of [Leader.Expect].
type Contact struct {
	Ack      rpc.MapAck // the node's last answer, with expiry times capped at the longest possible leases
	At       time.Time  // when Ack arrived, by the master's clock
	asked    time.Time  // when a delivery last began or ended; the retry delay is measured from then
	Failures int        // number of consecutive failed deliveries
	slow     int        // number of slow answers since the last quick one
	probedAt time.Time  // when the node last answered a health probe; see probeIfLate

	// unreachedAt is when a delivery last failed because the node was down or cut off. An answer keeps it.
	unreachedAt time.Time

	// applyingSince is the time of the first of the consecutive answers for which isApplying is true. It
	// is zero if isApplying is false for the last answer.
	applyingSince time.Time

	// These fields describe the last failure.
	refused bool           // the connection was refused immediately
	Err     string         // the error message, as one line of limited length
	code    cluster.Code   // the error code
	silence health.Silence // the cause of the failure, as shown in the cluster's status

	// The following times are stored as the node reported them, without any check.
	leaseUntil time.Time // Ack.LeaseUntil before it was capped; used to detect a map dated in the future
	freshAt    time.Time // time on the node's clock when the node last reported a valid lease
}

// An answer is slow if it takes longer than slowAnswer. After givenUpAsSlow slow answers, publications
// stop waiting for the node, so that it cannot delay every one of them.
const (
	slowAnswer    = time.Second
	givenUpAsSlow = 3
)

// isGivenUp reports whether the node has failed or answered slowly so often that the master normally
// does not wait for it.
func (c Contact) isGivenUp() bool { return c.Failures >= givenUpAfter || c.slow >= givenUpAsSlow }

// isAwaited reports whether the master should wait for the node's answer when it publishes a map. The
// master stops waiting for a node that keeps failing or answering slowly. The exception is a failing
// node whose port was closed at the last attempt, or that is too old. Waiting for such a node is cheap:
// either the call fails immediately again, or noded is back or upgraded.
func (c Contact) isAwaited() bool {
	failsQuickly := (c.refused || c.isTooOld()) && c.slow < givenUpAsSlow
	return !c.isGivenUp() || failsQuickly
}

// enforcesMap reports whether the node enforces the whole map that it holds.
func (c Contact) enforcesMap() bool { return c.Ack.EnforcesMap() }

// enforcesVersion reports whether the node fully enforces the given map version or a newer one.
func (c Contact) enforcesVersion(at cluster.Version) bool {
	return !at.Newer(c.Ack.Version) && c.enforcesMap()
}

// enforcesKeys reports whether the node's noded and sshd enforce the given map version or a newer one,
// even if its masterd has not applied that map yet.
func (c Contact) enforcesKeys(at cluster.Version) bool {
	return !at.Newer(c.Ack.Version) && (c.enforcesMap() || c.Ack.OnlyMasterdLags)
}

// isFaultless reports whether nothing suggests that the node will fail to enforce the newest map; see
// access.Node.IsFaultless. A refusal with CodeMapOlder is not counted, because it also occurs when a new
// map arrives before an older beacon. Package health reports that refusal if it has another cause.
func (c Contact) isFaultless() bool {
	if c.Failures > 0 && c.code != cluster.CodeMapOlder {
		return false
	}
	if c.At.IsZero() {
		return c.Failures == 0
	}

	isOnlyUnfinished := c.Ack.Faults.HasCode(fault.Unfinished) && !c.Ack.Faults.OmitCode(fault.Unfinished).WeakensMap()
	return c.enforcesKeys(c.Ack.Version) || isOnlyUnfinished
}

// isApplying reports whether the node that sent ack lacks roster documents, or is still applying its
// map.
func isApplying(ack *rpc.MapAck) bool {
	return len(ack.Missing) > 0 || ack.Faults.HasCode(fault.Unfinished)
}

// lagsOnlyInMasterd reports whether the node has stored the given map version or a newer one, and its
// masterd is the only part of the node that has not applied the map.
func (c Contact) lagsOnlyInMasterd(at cluster.Version) bool {
	return c.Ack.OnlyMasterdLags && c.Ack.Durable && !at.Newer(c.Ack.Version)
}

// isBehind reports whether the node's map is older than the given version, or the node lacks roster
// documents or does not fully enforce its map.
func (c Contact) isBehind(at cluster.Version) bool {
	return at.Newer(c.Ack.Version) || len(c.Ack.Missing) > 0 || !c.enforcesMap()
}

func newContactTable() *contactTable { return &contactTable{nodes: map[cluster.NodeID]Contact{}} }

// noteAnswer stores a node's acknowledgement and resets its failure count. slow is the duration of the
// call if it was slow, and zero otherwise.
//
// The expiry times in ack are the node's own claims, so they are capped at the longest leases that any
// map allows. An SSH expiry in the past is replaced with now.
func (r *contactTable) noteAnswer(id cluster.NodeID, ack rpc.MapAck, now time.Time, slow time.Duration) {
	ack.Callers = slices.Clone(ack.Callers[:min(len(ack.Callers), rpc.MaxCallers)])
	claimed := ack.LeaseUntil
	ack.LeaseUntil = cluster.PickEarlier(ack.LeaseUntil, now.Add(candmap.MaxLease))
	ack.SSHUntil = cluster.PickEarlier(ack.SSHUntil, now.Add(candmap.MaxLease+candmap.MaxSSHLease))
	if !ack.SSHUntil.IsZero() {
		ack.SSHUntil = cluster.PickLater(ack.SSHUntil, now)
	}
	ack.PeopleUntil = cluster.PickEarlier(ack.PeopleUntil, now.Add(candmap.MaxLease+candmap.MaxPeopleLease))

	r.mu.Lock()
	defer r.mu.Unlock()
	c := Contact{Ack: ack, At: now, asked: now, leaseUntil: claimed, freshAt: r.nodes[id].freshAt}
	if ack.Fresh {
		c.freshAt = cmp.Or(ack.Time, now)
	}

	last := r.nodes[id]
	c.probedAt = last.probedAt
	c.unreachedAt = last.unreachedAt
	if isApplying(&ack) {
		c.applyingSince = cmp.Or(last.applyingSince, now)
	}

	overlapsLast := slow > 0 && now.Add(-slow).Before(last.At)
	if overlapsLast {
		c.slow = max(last.slow, 1) // slow calls that overlapped in time count as one slow answer
	} else if slow > 0 {
		c.slow = last.slow + 1
	}

	r.nodes[id] = c
}

func (r *contactTable) noteFailure(id cluster.NodeID, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures++
	err = c.markIfSlow(err)
	c.asked = now
	c.refused = false
	c.silence = verify.ClassifyError(err)
	c.Err = sanitizeText(err.Error())
	c.code = cluster.CodeOf(err)
	isUnanswered := c.code == cluster.CodeUnavailable || errors.Is(err, context.DeadlineExceeded)
	if isUnanswered && c.silence != health.Slow {
		c.unreachedAt = now
	}
	r.nodes[id] = c
}

// noteRefusal records that the last call to the node failed immediately because the connection was
// refused.
func (r *contactTable) noteRefusal(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.refused = true
	r.nodes[id] = c
}

// maxNodeText is the maximum length of the problem text that the master keeps from a node. It leaves
// room for several problems, each with its hint.
const maxNodeText = 1500

// sanitizeText converts text, which may come from an untrusted node, to a single line of limited
// length.
func sanitizeText(text string) string {
	return safetext.Shorten(strings.ReplaceAll(text, "\n", "; "), maxNodeText)
}

// explainLag returns the reason that the node gave for not enforcing the given map version. If the node
// refused the map, the result code is the error code of the refusal. Both results are empty if the node
// does not answer.
func (c Contact) explainLag(at cluster.Version) (code, text string) {
	unreachable := c.Failures > 0 && (c.code == cluster.CodeUnavailable || c.code == "")
	notHeardYet := c.At.IsZero() && c.Failures == 0

	switch {
	case unreachable, notHeardYet:
		return "", ""
	case c.Failures > 0:
		return string(c.code), c.Err
	case at.Newer(c.Ack.Version):
		texts := append([]string{"it still follows map " + c.Ack.Version.String()}, c.Ack.Faults.ListTexts()...)
		return "", sanitizeText(strings.Join(texts, "; "))
	case c.Ack.OnlyMasterdLags:
		return "", "sshd follows the map, but " + describeFaults(c.Ack)
	}
	return "", describeFaults(c.Ack)
}

// describeFaults returns the faults in ack as one line. If the node does not enforce its map but
// reports no fault, it returns a generic explanation.
func describeFaults(ack rpc.MapAck) string {
	text := sanitizeText(ack.Faults.JoinTexts())
	if text == "" && !ack.EnforcesMap() && !ack.Version.IsZero() {
		return "it does not confirm that it enforces the map"
	}
	return text
}

// describeFirst returns the text of the first fault, or its code if it has no text. It returns "" if
// faults is empty.
func describeFirst(faults fault.List) string {
	if len(faults) == 0 {
		return ""
	}
	return sanitizeText(cmp.Or(faults[0].Text, string(faults[0].Code)))
}

// explainUnsaved returns the node's reason why it could not save its map to disk, or "" if the map is
// saved.
func explainUnsaved(ack rpc.MapAck) string {
	if ack.Durable {
		return ""
	}
	return describeFirst(ack.Faults.SelectUnsaved()) // one fault is enough, since all failed writes have the same cause
}

// resetFailures clears a node's counts of failures and slow answers, so that publications wait for the
// node again.
func (r *contactTable) resetFailures(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures = 0
	c.slow = 0
	c.Err = ""
	r.nodes[id] = c
}

// noteUnknownVoters records that a node is reachable, but could not verify a beacon because the node's
// map lists a different set of voters. It resets the node's Contact so that the reconciler sends the
// node the newest map immediately, even if earlier deliveries had failed.
func (r *contactTable) noteUnknownVoters(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures = 0
	c.slow = 0
	c.Err = ""
	c.asked = time.Time{}
	c.Ack.Version = cluster.Version{}
	r.nodes[id] = c
}

// updateReadiness applies update to the emergency readiness data in the node's last stored
// acknowledgement.
func (r *contactTable) updateReadiness(id cluster.NodeID, update func(*readiness.Node)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	update(&c.Ack.Readiness)
	r.nodes[id] = c
}

// noteAttempt records now as the start time of a delivery to the node.
func (r *contactTable) noteAttempt(id cluster.NodeID, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.asked = now
	r.nodes[id] = c
}

// choosePause returns the minimum delay between two attempts to deliver a map to the node.
func (c Contact) choosePause() time.Duration {
	switch {
	case c.isGivenUp():
		return pushTimeout
	case c.Failures > 0:
		return reconcilePause
	default:
		return 0
	}
}

func (r *contactTable) getContact(id cluster.NodeID) Contact {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[id]
}

// Contact returns the results of the latest deliveries of maps and beacons to node.
func (l *Leader) Contact(node cluster.NodeID) Contact { return l.push.contacts.getContact(node) }

// Expect makes publications wait for node again, after the master had stopped waiting for it because it
// kept failing or answering slowly.
func (l *Leader) Expect(node cluster.NodeID) { l.push.contacts.resetFailures(node) }

// Unacknowledged returns the number of online nodes that have not confirmed that they enforce the
// newest published map.
func (l *Leader) Unacknowledged(st *state.State) int {
	at := l.getPublishedMap().At()
	n := 0
	for id, node := range st.Nodes {
		c := l.push.contacts.getContact(id)
		if !node.Flags.Offline && !c.enforcesVersion(at) {
			n++
		}
	}
	return n
}
