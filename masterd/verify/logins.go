package verify

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A probe has its own limits on the node that makes it; these are ours.
const (
	probeTimeout = 5 * time.Minute                  // for all probes together
	oneProbe     = rpc.MaxSSHProbeTime + askTimeout // for one probe, including the call to the node
	unanswered   = askTimeout - time.Second/2       // after this time a node counts as not answering
	loginsToFail = 3                                // candidates that must fail before a node is reported as closed
)

// login is an attempt of a candidate to log in to one address of a node.
type login struct {
	from, to   *state.Node
	address    int        // index of to's addresses
	problem    string     // "": it worked
	obstacle   fault.Code // the kind of the problem
	err        error      // why from made no attempt
	skipped    bool       // after another attempt had no answer
	unknownKey rpc.LoginOutcome
	ownKey     rpc.LoginOutcome // only if the map forbids the login
}

// runCount counts the runs, so that each run uses other candidates than the last. It starts
// with a random number, so that a new master does not repeat the same pairs.
var runCount atomic.Uint32

func init() { runCount.Store(rand.Uint32() >> 1) }

// planLogins selects one candidate to log in to each node, at each of its addresses; with
// AllPairs all candidates. After as many runs as there are candidates, each has tried
// each node.
func (c *check) planLogins(turn int) (all []*login) {
	sources, nodes := c.listSources(), c.listAnswering()
	rounds := min(1, len(sources))
	if c.opts.AllPairs {
		rounds = len(sources)
	}
	for k := range rounds {
		for i, to := range nodes {
			for at, a := range to.Addresses {
				able := slices.DeleteFunc(slices.Clone(sources), func(n *state.Node) bool { return n == to || (at > 0 && !hasFamily(n, a.Is4())) })
				if k < len(able) {
					all = append(all, &login{from: able[(turn+i+k)%len(able)], to: to, address: at})
				}
			}
		}
	}
	return all
}

// planFurtherLogins selects further candidates for nodes to which no login has succeeded. This shows
// whether the node or the candidate has the problem. It skips an sshd that does not
// answer.
func (c *check) planFurtherLogins(made []*login) (next []*login) {
	if c.forbidsReach() {
		return nil
	}

	gone := map[*state.Node]bool{}
	for _, l := range made {
		gone[l.from] = gone[l.from] || l.err != nil
	}

	sources := c.listSources()
	byTarget := indexByTarget(made)
	for _, to := range c.listAnswering() {
		t := groupLogins(byTarget[to])
		want := loginsToFail - len(t.failed)
		if len(t.failed) == 0 {
			want = min(1, t.unmade)
		}

		if c.silentSSHD.hasNode(to.UUID) {
			continue
		}
		if len(t.worked) > 0 {
			next = append(next, c.planForcedLogins(to, sources, byTarget[to])...)
			continue
		}

		for _, from := range sources {
			if want > 0 && from != to && !gone[from] && !slices.ContainsFunc(byTarget[to], func(l *login) bool { return l.from == from }) {
				next = append(next, &login{from: from, to: to})
				want--
			}
		}
	}
	return next
}

// planForcedLogins selects a candidate for each ForceCommand of a node that no login has tested
// yet, because such a command may or may not run what it is given.
func (c *check) planForcedLogins(to *state.Node, sources []*state.Node, made []*login) (next []*login) {
	met := map[string]bool{"": true}
	for _, l := range made {
		met[c.findForcedCommand(l)] = true
	}
	for _, from := range sources {
		if l := (&login{from: from, to: to}); from != to && !met[c.findForcedCommand(l)] {
			met[c.findForcedCommand(l)] = true
			next = append(next, l)
		}
	}
	return next
}

// findForcedCommand returns the command that sshd's configuration runs instead of the one that the
// login requests.
func (c *check) findForcedCommand(l *login) string {
	for _, v := range c.answers[l.to.UUID].SSHVerdicts {
		if v.Node == l.from.UUID {
			return v.Forced
		}
	}
	return ""
}

// loginResults holds the logins to the first address of one node.
type loginResults struct {
	worked, failed []*login
	unmade         int // the candidate could not try
}

func indexByTarget(all []*login) map[*state.Node][]*login {
	index := map[*state.Node][]*login{}
	for _, l := range all {
		index[l.to] = append(index[l.to], l)
	}
	return index
}

// groupLogins sorts the logins to one node by their result.
func groupLogins(all []*login) (t loginResults) {
	for _, l := range all {
		switch {
		case l.address > 0:
		case l.err != nil:
			t.unmade++
		case l.problem == "":
			t.worked = append(t.worked, l)
		default:
			t.failed = append(t.failed, l)
		}
	}
	return t
}

func (c *check) makeLoginAttempts(ctx context.Context, all []*login) []attempt {
	list := make([]attempt, 0, len(all))
	for _, l := range all {
		list = append(list, attempt{
			kind: authorized,
			from: l.from.UUID,
			to:   l.to.UUID,
			run:  func() verdict { return c.tryLogin(ctx, l) },
			skip: func(why skipReason) {
				l.problem = why.String()
				l.obstacle = fault.Unreachable
				l.skipped = true
				if why == sourceGone {
					l.err = cluster.Errorf(cluster.CodeUnavailable, "%s", why)
				}
			},
		})
	}
	return list
}

// hasFamily reports whether a node has an IPv4 address, or an IPv6 address if four is
// false.
func hasFamily(n *state.Node, four bool) bool {
	for _, a := range n.Addresses {
		if a.Is4() == four {
			return true
		}
	}
	return false
}

// listAnswering returns the nodes that answered.
func (c *check) listAnswering() []*state.Node {
	var list []*state.Node
	c.forEachAnswer(func(n *state.Node, _ rpc.NodeState) { list = append(list, n) })
	return list
}

// listSources returns the candidates that answered and whose key the map authorizes; all of them
// if it authorizes none. An older release offers an unknown key in each login, so it needs FailingLogins.
func (c *check) listSources() []*state.Node {
	var list []*state.Node
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if (a.ProbesOwnSSHD || c.opts.FailingLogins) && c.held.Candidate(n.UUID) != nil && (c.held.SSHReach != cluster.ReachMaster || n.UUID == c.held.Master) {
			list = append(list, n)
		}
	})
	return list
}

// tryLogin makes one attempt with one call to its source.
func (c *check) tryLogin(ctx context.Context, l *login) verdict {
	ctx, cancel := context.WithTimeout(ctx, oneProbe)
	defer cancel()
	began := time.Now()
	to := rpc.SSHTarget{Node: l.to.UUID, Name: l.to.Name, Address: l.to.Addresses[l.address], Port: l.to.Ports.SSH, Keys: l.to.HostKeys}
	reply, err := c.ask.SSHProbe(ctx, l.from.UUID, rpc.SSHProbeRequest{Targets: []rpc.SSHTarget{to}, OwnKeysOnly: !c.opts.FailingLogins})
	switch {
	case err != nil:
		l.err = err
		return verdict{fromGone: sourceGone}
	case len(reply.Results) != 1 || reply.Results[0].Node != l.to.UUID:
		l.problem, l.obstacle = "there was no attempt", fault.Unreachable
	default:
		l.problem = joinLines(reply.Results[0].Error)
		l.unknownKey = reply.Results[0].Stranger
		l.ownKey = reply.Results[0].Forbidden
		l.obstacle = reply.Results[0].ClassifyError()
	}
	if l.isTimeout(time.Since(began)) {
		c.silentSSHD.addNode(l.to.UUID)
		return verdict{toGone: noAnswer}
	}
	return verdict{}
}

// isTimeout reports whether a login failed for lack of an answer. A late refusal is an answer.
func (l *login) isTimeout(took time.Duration) bool {
	return l.problem != "" && took >= unanswered && (l.obstacle == fault.Unreachable || l.obstacle == fault.TooSlow)
}
