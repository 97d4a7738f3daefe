package access

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// The code in sessions*.go identifies the people and nodes behind the SSH connections that nodes
// report. It does no I/O.

// Limits on how much of a single node's report is included in the session list.
const (
	maxListedConnections = 2048
	maxPossible          = 32
	maxListedProblems    = 8
	maxProblemText       = 300
)

// ConnectionsAnswer is the result of querying a node for its SSH connections.
type ConnectionsAnswer struct {
	Logins rpc.LoginsReport
	Err    error
}

// ListConnections returns the SSH connections of all nodes, sorted by node and then by age. A node that has not
// answered is listed in the result's Problems.
func ListConnections(s *state.State, answers map[cluster.NodeID]ConnectionsAnswer) wire.Sessions {
	out := wire.Sessions{Sessions: []wire.Session{}, Problems: []wire.SessionsProblem{}}
	owners := indexOwners(s)

	for _, n := range s.SortedNodes() {
		a, ok := answers[n.UUID]
		if !ok {
			a.Err = cluster.Errorf(cluster.CodeUnavailable, "it has not answered")
		}

		for _, text := range listProblems(n, a) {
			out.Problems = append(out.Problems, wire.SessionsProblem{Node: n.Name, Problem: text})
		}
		if a.Err == nil {
			out.Sessions = append(out.Sessions, markLost(s, n, owners.describeAll(n.Name, a.Logins.Connections))...)
		}
	}
	return out
}

// markLost marks sessions as revoked if their key was revoked specifically on node n. A key is revoked
// in this way when n drops out of the set of nodes that the key's owner may access.
func markLost(s *state.State, n *state.Node, list []wire.Session) []wire.Session {
	if len(list) == 0 {
		return nil
	}
	lost := s.Revocations.ListPartialOn(n.UUID)
	for i, c := range list {
		list[i].Revoked = c.Revoked || slices.ContainsFunc(lost, func(k state.RevokedKey) bool { return k.Fingerprint == c.Key })
	}
	return list
}

func listProblems(n *state.Node, a ConnectionsAnswer) (list []string) {
	switch {
	case a.Err != nil && n.Flags.Offline:
		list = []string{"it is set offline, and does not answer"}
	case a.Err != nil:
		list = []string{strings.TrimPrefix(a.Err.Error(), string(n.Name)+": ")}
	case len(a.Logins.Connections) > maxListedConnections:
		list = []string{fmt.Sprintf("only %d of its %d connections are listed", maxListedConnections, len(a.Logins.Connections))}
	}

	list = append(list, a.Logins.Problems[:min(len(a.Logins.Problems), maxListedProblems)]...)
	for i, text := range list {
		list[i] = fmt.Sprintf("%.*s", maxProblemText, safetext.Line(text))
	}
	return list
}

func (o ownerIndex) describeAll(node cluster.Name, connections []rpc.SSHConnection) (list []wire.Session) {
	for _, c := range connections[:min(len(connections), maxListedConnections)] {
		list = append(list, o.describeConnection(node, c))
	}
	slices.SortStableFunc(list, func(a, b wire.Session) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.PID, b.PID)) })
	return list
}

// Key fingerprints and authentication methods that a node reports are ignored unless they match these
// patterns.
var (
	fingerprintForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^SHA256:[A-Za-z0-9+/]{43}$`) })
	methodForm      = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z/-]{1,40}$`) })
)

func (o ownerIndex) describeConnection(node cluster.Name, c rpc.SSHConnection) wire.Session {
	// Drop the IPv6 zone, in which the node could pass arbitrary text.
	from := netip.AddrPortFrom(c.From.Addr().WithZone(""), c.From.Port())
	out := wire.Session{Node: node, Kind: wire.SessionUnknown, Possible: []string{}, From: from, Since: limitTime(c.Since), PID: c.PID}

	switch {
	case fingerprintForm().MatchString(c.Key):
		out.Key, out.Method = c.Key, "publickey"
		if owner, ok := o.findOwner(c.Key, from.Addr()); ok {
			out.Kind = owner.kind
			out.Name = owner.name
			out.Revoked = owner.revoked
		}
	case methodForm().MatchString(c.Method):
		out.Method = c.Method
	default:
		out.Possible = o.namePossible(c.Possible, from.Addr())
	}
	return out
}

// limitTime returns t in UTC, or the zero time if t's year is out of range for JSON encoding.
func limitTime(t time.Time) time.Time {
	t = t.UTC()
	if t.Year() < 1 || t.Year() > 9999 {
		return time.Time{}
	}
	return t
}

// namePossible takes the fingerprints of the keys that a connection may have used, and returns the
// sorted names of the keys' owners. A key without a known owner is listed by its fingerprint. The
// result is empty if there are implausibly many fingerprints, or if one is malformed.
func (o ownerIndex) namePossible(keys []string, from netip.Addr) []string {
	names := []string{}
	for _, key := range keys {
		if len(keys) > maxPossible || !fingerprintForm().MatchString(key) {
			return []string{}
		}
		owner, _ := o.findOwner(key, from)
		names = append(names, cmp.Or(owner.name, key))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
