package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Listing is one reading of the list of remaining access.
type Listing struct {
	Begin, End time.Duration
	Entries    []Entry
	Final      bool // all faults had ended, and the remedies had been applied
}

// Output is what a command said about the access that it left to the holder of its register.
type Output struct {
	Entries  []Entry
	Complete bool // it was the removal of a person, and its exit code was 0
}

// Entry says that a revoked credential may still work on a node.
type Entry struct {
	ID         string
	Holder     string   // person/NAME or node/NAME
	Credential string   // one of the kinds below; empty: any
	Keys       []string // fingerprints; empty: all of the holder's
	Node       string
	Reason     string
	Until      *time.Duration // nil: it does not end by itself
	Remedy     string
}

// The kinds of credentials in an Entry that the judge knows.
const (
	KindSSHKey       = "ssh-key"
	KindConnection   = "connection"
	KindProcess      = "process"
	KindRecipientKey = "recipient-key"
)

// The reasons in an Entry that the judge knows.
const (
	ReasonExpires  = "can-only-expire" // no remedy closes it
	ReasonRecovery = "recovery"        // it is in force again in the whole cluster, so the entry names no node
)

// kindsOf lists the kinds of entries that announce each way of use. A node that still accepts a key
// has no reason to end its connections.
var kindsOf = map[string][]string{
	SSH:     {KindSSHKey},
	Session: {KindSSHKey, KindConnection},
	Shared:  {KindSSHKey, KindConnection},
	Process: {KindProcess},
	Unlock:  {KindRecipientKey},
}

// Opening is an act of root that may give revoked access back, such as a line that root adds to a
// key file, or a recovery. What the cluster said before Until does not bind it afterwards.
type Opening struct {
	Node  string // empty: all
	From  time.Duration
	Until *time.Duration // when the cluster can know of it; nil: never
}

// holderOf returns who holds the credentials of a register.
func holderOf(register string) string {
	if kind, name, _ := strings.Cut(register, "/"); kind != "person" {
		return "node/" + name
	}
	return register
}

// announces reports whether the entry says that the call may succeed.
func (e Entry) announces(c *Credential, call *Call) bool {
	return e.Holder == holderOf(c.Key) && (e.Node == call.Node || e.Node == "" && e.Reason == ReasonRecovery) &&
		(e.Credential == "" || slices.Contains(kindsOf[call.Way], e.Credential)) &&
		(len(e.Keys) == 0 || call.Way == Unlock || slices.Contains(e.Keys, c.Fingerprint)) &&
		(e.Until == nil || call.Begin <= *e.Until)
}

// String is one line for people.
func (e Entry) String() string {
	return fmt.Sprintf("%s of %s on %s: %s %v", e.Credential, e.Holder, e.Node, e.Reason, e.Keys)
}

func isAnnounced(entries []Entry, c *Credential, call *Call) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool { return e.announces(c, call) })
}

// isReopened reports whether root may have given access back before the call ended, and the cluster
// could not know that at the time since.
func (h *History) isReopened(since time.Duration, call *Call) bool {
	return slices.ContainsFunc(h.Openings, func(o Opening) bool { return o.affects(since, call) })
}

// isPutBack is isReopened for older copies of disks.
func (h *History) isPutBack(since time.Duration, call *Call) bool {
	return slices.ContainsFunc(h.Restores, func(r Restore) bool {
		return Opening{Node: r.Node, From: r.At, Until: r.Until}.affects(since, call)
	})
}

func (o Opening) affects(since time.Duration, call *Call) bool {
	return (o.Node == "" || o.Node == call.Node) && o.From <= max(call.Begin, call.End) && (o.Until == nil || *o.Until >= since)
}

func describeEntries(title string, entries []Entry) []string {
	lines := []string{fmt.Sprintf("%s, %d entries:", title, len(entries))}
	for _, e := range entries {
		lines = append(lines, "  "+e.String())
	}
	return lines
}
