package leader

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/readiness"
	"rolekey/internal/safetext"
	"rolekey/internal/times"
	"rolekey/masterd/internal/callerror"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// contactTable remembers what each node acknowledged to this master last. After a change of master
// it is empty. For a node that has not answered yet, it assumes the longest trust that the
// parameters allow.
type contactTable struct {
	mu    sync.Mutex // guards nodes and until
	nodes map[cluster.NodeID]Contact
	// until is when the lease of the newest beacon expires. A node that does not answer this
	// master may have heard that beacon from others.
	until time.Time

	clocks nodeClocks
}

// Contact is what a master knows from its deliveries of maps and beacons to one node. It is a copy,
// which needs no lock. It describes the last answer, and the failures since then:
//
//	At     Failures
//	zero   0          no delivery has ended in this term
//	zero   > 0        the node has not acknowledged anything to this master
//	set    0          the node is taken to answer, and Ack is its latest answer
//	set    > 0        the node has stopped answering or refuses; Ack may be outdated
//
// An answer clears the failures. A failure keeps the last answer, because the leases in it are needed
// to tell how long the node may trust an old map.
//
// A node that keeps failing or answering slowly is given up. It still gets every map, but as a rule
// no publication waits for it; see isAwaited. One quick answer, or [Leader.Expect], ends that.
type Contact struct {
	Ack      rpc.MapAck // the last answer, with its expiry times limited to what a map can allow
	At       time.Time  // when Ack arrived, by the master's clock
	asked    time.Time  // when an attempt last began or ended; the reconciler's pause counts from it
	Failures int        // failed attempts in a row
	slow     int        // slow answers since the last quick one
	healthy  time.Time  // when it last answered a health call; see probeIfLate

	// These fields describe the last failure.
	refused bool           // it came at once, because nothing listened
	Err     string         // its text, as one line of limited length
	code    cluster.Code   // its error code
	silence health.Silence // its cause, as the status shows it

	// These times are the node's claims.
	leaseUntil time.Time // Ack.LeaseUntil before it was limited; it reveals a map dated in the future
	freshAt    time.Time // the node's clock at its last answer with a fresh map
}

// A node that keeps answering slowly must not delay every publication.
const (
	slowAnswer    = time.Second
	givenUpAsSlow = 3
)

// isGivenUp reports whether the node keeps failing, or answering slowly.
func (c Contact) isGivenUp() bool { return c.Failures >= givenUpAfter || c.slow >= givenUpAsSlow }

// isAwaited reports whether a publication waits for the node. It does so even for a node that was
// given up because its port was closed: the call either fails at once again, or noded is back.
func (c Contact) isAwaited() bool {
	failsQuickly := c.refused && c.slow < givenUpAsSlow
	return !c.isGivenUp() || failsQuickly
}

// enforcesMap reports whether the node enforces the whole map that it holds.
func (c Contact) enforcesMap() bool { return c.Ack.EnforcesMap() }

// enforcesVersion reports whether the node enforces the whole of a map, or of a newer one.
func (c Contact) enforcesVersion(at cluster.Version) bool {
	return !at.Newer(c.Ack.Version) && c.enforcesMap()
}

// enforcesKeys reports whether noded and sshd follow a map or a newer one, whatever masterd does.
func (c Contact) enforcesKeys(at cluster.Version) bool {
	return !at.Newer(c.Ack.Version) && (c.enforcesMap() || c.Ack.OnlyMasterdLags)
}

// lagsOnlyInMasterd reports whether the node has stored a map, and nothing but its masterd lacks it.
func (c Contact) lagsOnlyInMasterd(at cluster.Version) bool {
	return c.Ack.OnlyMasterdLags && c.Ack.Durable && !at.Newer(c.Ack.Version)
}

// isBehind reports whether the node holds an older map, lacks roster documents, or does not enforce
// all of its map.
func (c Contact) isBehind(at cluster.Version) bool {
	return at.Newer(c.Ack.Version) || len(c.Ack.Missing) > 0 || !c.enforcesMap()
}

func newContactTable() *contactTable { return &contactTable{nodes: map[cluster.NodeID]Contact{}} }

// noteAnswer notes an acknowledgement. slow is how long it took, or zero if it was quick. The expiry of
// its leases is the node's own claim, so it is limited to the longest that any map allows. An SSH
// lease that has expired counts as expiring now.
func (r *contactTable) noteAnswer(id cluster.NodeID, ack rpc.MapAck, now time.Time, slow time.Duration) {
	ack.Problems = textform.FormatAckProblems(ack.Faults) // these are bounded
	ack.Callers = slices.Clone(ack.Callers[:min(len(ack.Callers), rpc.MaxCallers)])
	claimed := ack.LeaseUntil
	ack.LeaseUntil = times.PickEarlier(ack.LeaseUntil, now.Add(candmap.MaxLease))
	ack.SSHUntil = times.PickEarlier(ack.SSHUntil, now.Add(candmap.MaxLease+candmap.MaxSSHLease))
	if !ack.SSHUntil.IsZero() {
		ack.SSHUntil = times.PickLater(ack.SSHUntil, now)
	}
	ack.PeopleUntil = times.PickEarlier(ack.PeopleUntil, now.Add(candmap.MaxLease+candmap.MaxPeopleLease))

	r.mu.Lock()
	defer r.mu.Unlock()
	c := Contact{Ack: ack, At: now, asked: now, leaseUntil: claimed, freshAt: r.nodes[id].freshAt}
	if ack.Fresh {
		c.freshAt = cmp.Or(ack.Time, now)
	}

	last := r.nodes[id]
	c.healthy = last.healthy
	overlapsLast := slow > 0 && now.Add(-slow).Before(last.At)
	if overlapsLast {
		c.slow = max(last.slow, 1) // calls that waited at the same time count as one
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
	c.silence = callerror.ClassifyError(err)
	c.Err = sanitizeText(err.Error())
	c.code = cluster.CodeOf(err)
	r.nodes[id] = c
}

// noteRefusal notes that the last failure came at once, because nothing listened.
func (r *contactTable) noteRefusal(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.refused = true
	r.nodes[id] = c
}

// maxNodeText bounds what a node says of its problems. It has room for several, each with its hint.
const maxNodeText = 1500

// sanitizeText makes one line of limited length from a text that may come from a node.
func sanitizeText(text string) string {
	return safetext.Shorten(strings.ReplaceAll(text, "\n", "; "), maxNodeText)
}

// explainLag returns why a node does not follow a map, in its own words, and the code if it
// refused the map. Both are empty if the node does not answer.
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

// describeFaults returns a node's faults as one line, which is not empty if it holds a map that it
// does not enforce.
func describeFaults(ack rpc.MapAck) string {
	text := sanitizeText(ack.Faults.JoinTexts())
	if text == "" && !ack.EnforcesMap() && !ack.Version.IsZero() {
		return "it does not confirm that it enforces the map"
	}
	return text
}

// describeFirst returns the text of the first fault, or else its code; "" if there is no fault.
func describeFirst(faults fault.List) string {
	if len(faults) == 0 {
		return ""
	}
	return sanitizeText(cmp.Or(faults[0].Text, string(faults[0].Code)))
}

// explainUnsaved returns why a node that follows a map cannot store it; empty if it can.
func explainUnsaved(ack rpc.MapAck) string {
	if ack.Durable {
		return ""
	}
	return describeFirst(ack.Faults.SelectUnsaved()) // the others have the same cause
}

// resetFailures notes that a node answers again, so that publications wait for it.
func (r *contactTable) resetFailures(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures = 0
	c.slow = 0
	c.Err = ""
	r.nodes[id] = c
}

// noteUnknownVoters notes that a node answers but does not know the voters. It needs the map at once,
// even if it was given up before.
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

// updateReadiness changes the readiness in a node's last acknowledgement.
func (r *contactTable) updateReadiness(id cluster.NodeID, update func(*readiness.Node)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	update(&c.Ack.Readiness)
	r.nodes[id] = c
}

// noteAttempt notes that an attempt begins.
func (r *contactTable) noteAttempt(id cluster.NodeID, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.asked = now
	r.nodes[id] = c
}

// choosePause is the pause between two attempts to reach the node.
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

// Contact returns what is known of the last calls to a node.
func (l *Leader) Contact(node cluster.NodeID) Contact { return l.push.contacts.getContact(node) }

// Expect makes publications wait for a node again that had been given up.
func (l *Leader) Expect(node cluster.NodeID) { l.push.contacts.resetFailures(node) }

// Unacknowledged counts the nodes that have not confirmed that they follow the
// newest map.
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
