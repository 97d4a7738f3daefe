package verify

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// The master's limits for probes (test logins and calls). The node that makes a probe also applies
// timeouts of its own.
const (
	probeTimeout       = 5 * time.Minute                  // timeout for all probes together
	singleProbeTimeout = rpc.MaxSSHProbeTime + askTimeout // timeout for one probe, including the call to the node
	unansweredAfter    = askTimeout - time.Second/2       // a call that fails after this long is treated as a timeout
	loginsToFail       = 3                                // how many candidates try a node at which all logins fail
)

// login is an attempt of a candidate to log in to one address of a node.
type login struct {
	from, to   *state.Node
	address    int        // index into to.Addresses
	problem    string     // why the login failed; empty on success
	obstacle   fault.Code // machine-readable reason why the login failed
	err        error      // set if the source node could not make the attempt
	skipped    bool       // not tried, because the source or target failed to answer earlier
	unknownKey rpc.LoginOutcome
	ownKey     rpc.LoginOutcome // outcome for the source's real key; set only if the map forbids the login
	isReused   bool             // ownKey is the outcome of an earlier run
}

// runCount counts the runs of verify, and rotates which candidate tests the login to which node. It
// starts at a random value, so that a new master does not repeat the same pairs.
var runCount atomic.Uint32

func init() { runCount.Store(rand.Uint32() >> 1) }

// planLogins plans one test login to each address of each node. With the AllPairs option, it plans one
// such login from every candidate. It adds the permitted logins that failed in earlier runs.
//
// runCount counts the runs of verify, and rotates the choice of the source candidate. With N
// candidates, every candidate has thus tried every node after N runs.
func (c *check) planLogins(runCount int) (all []*login) {
	sources, nodes := c.listSources(), c.listAnswering()
	rounds := min(1, len(sources))
	if c.opts.AllPairs {
		rounds = len(sources)
	}

	for k := range rounds {
		for i, to := range nodes {
			for at := range to.Addresses {
				able := slices.DeleteFunc(slices.Clone(sources), func(n *state.Node) bool { return !canTryAddress(n, to, at) })
				if k < len(able) {
					all = append(all, &login{from: able[(runCount+i+k)%len(able)], to: to, address: at})
				}
			}
		}
	}
	return c.addRepeats(all)
}

// canTryAddress reports whether verify may test a login from node from to to.Addresses[at]. A further
// address is tested only from a node that has an address of the same IP family.
func canTryAddress(from, to *state.Node, at int) bool {
	return from != to && (at == 0 || hasFamily(from, to.Addresses[at].Is4()))
}

// planFurtherLogins plans follow-up logins from the results of the given logins.
//
// If every login to a node has failed, other candidates try that node. Their results show whether the
// node or the first candidate is at fault. If a login has succeeded, the follow-up logins cover any
// untested ForceCommand settings of the node's sshd. Nodes whose sshd does not answer are skipped.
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

// planForcedLogins plans one login for each ForceCommand setting of the target's sshd. It skips
// settings that the given earlier logins have already tested. Only a login shows whether a forced
// command goes on to run the command that the client requested.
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

// findForcedCommand returns the ForceCommand setting, with its file and line, that the target's sshd
// applies to login l in place of the requested command. It returns "" if there is none.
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
	unmade         int // number of logins that the source candidate could not attempt
}

func indexByTarget(all []*login) map[*state.Node][]*login {
	index := map[*state.Node][]*login{}
	for _, l := range all {
		index[l.to] = append(index[l.to], l)
	}
	return index
}

// groupLogins groups the logins to one node by their result. It ignores logins to secondary addresses.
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

// hasFamily reports whether node n has an address of one IP family: IPv4 if four is true, and
// otherwise IPv6.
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

// listSources returns the responsive candidates that make the test logins. If the map authorizes only
// the master's SSH key, only the master makes them. Otherwise every candidate does.
func (c *check) listSources() []*state.Node {
	return slices.DeleteFunc(c.listAnswering(), func(n *state.Node) bool { return !c.isLoginSource(n) })
}

// isLoginSource reports whether n is a candidate in the map and, if the map authorizes only the master's
// SSH key, the master.
func (c *check) isLoginSource(n *state.Node) bool {
	return c.held.Candidate(n.UUID) != nil && (c.held.SSHReach != cluster.ReachMaster || n.UUID == c.held.Master)
}

// tryLogin asks the source node to attempt login l, and stores the result in l. The returned verdict
// tells the scheduler whether to skip further attempts from that source or to that target.
func (c *check) tryLogin(ctx context.Context, l *login) verdict {
	ctx, cancel := context.WithTimeout(ctx, singleProbeTimeout)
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
		l.isReused = reply.Results[0].AgeSeconds > 0
		l.obstacle = reply.Results[0].ClassifyError()
	}

	if l.isTimeout(time.Since(began)) {
		c.silentSSHD.addNode(l.to.UUID)
		return verdict{toGone: noAnswer}
	}
	return verdict{}
}

// isTimeout reports whether the login failed because the target did not answer. The parameter took
// is the duration of the attempt. A refusal is not a timeout, however late it arrives.
func (l *login) isTimeout(took time.Duration) bool {
	return l.problem != "" && took >= unansweredAfter && (l.obstacle == fault.Unreachable || l.obstacle == fault.TooSlow)
}
