package verify

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"slices"
	"strconv"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Prober provides the operations with which verify tests that nodes refuse unauthorized requests.
type Prober interface {
	// Probe asks node to attempt the calls and logins listed in r, and returns their outcomes.
	Probe(ctx context.Context, node cluster.NodeID, r rpc.ProbeRequest) (rpc.ProbeReply, error)
	// PutMap sends the maps in d to node.
	PutMap(ctx context.Context, node cluster.NodeID, d rpc.MapDelivery) (rpc.MapAck, error)
	// OldMap returns a map that is no longer in force, if one is still known.
	OldMap() (candmap.Envelope, bool)
	// Outsider returns an RPC client with a new candidate certificate that the cluster CA has signed,
	// but that is not listed in any map.
	Outsider(s *state.State) (Outsider, error)
}

// Outsider is an RPC client whose certificate is not in the map, so every node must refuse its calls.
type Outsider interface {
	Read(ctx context.Context, node cluster.NodeID) error // makes a call that is allowed only for candidates
	Close() error
}

// targetsEach is the number of other nodes to which each regular node makes unauthorized test calls.
const targetsEach = 2

// attemptCounts tallies the test logins and calls of a run by outcome.
type attemptCounts struct {
	logins, refusedLogins, refusedCalls int
	earlier                             int // logins that were not repeated, because a recent run has made them
	cutOff                              int // attempts that did not reach the target node
}

// addRefusedLogin counts a login that sshd has refused. A result that is reused from an earlier run counts
// as not checked, because that sshd may have changed since.
func (n *attemptCounts) addRefusedLogin(isReused bool) {
	if isReused {
		n.earlier++
	} else {
		n.refusedLogins++
	}
}

// reportRejections reports the results of the unauthorized test calls and logins that regular nodes and
// the master have made. Each refused call appears in the target's audit log. All calls of a run share
// one request ID, so that people can recognize them there. Nodes place no trust in that ID.
func (c *check) reportRejections(a *attempts) {
	c.writeSection("Verifying refusals")
	for _, f := range a.own.problems {
		c.reportError(f.code, "cluster", "", "%s", f.text)
	}
	c.count.refusedCalls += a.own.refused

	for _, p := range a.probes {
		c.reportProbe(p, len(a.own.found[p.to.UUID]) == 0)
	}
	if c.s.Params.SSHSetup {
		c.reportOwnOffers(a.offers)
	}

	c.forEachAnswer(func(n *state.Node, _ rpc.NodeState) {
		for _, f := range a.own.found[n.UUID] {
			text := "does not refuse what it must"
			if f.code == wire.CodeNodeRPC {
				text = "noded does not answer the test of its refusals"
			}
			c.reportNode(n, f.code, "%s", f.text).groupUnder(text).setCheck(state.CheckRefusedCalls)
		}
	})

	if n := c.count; n.refusedCalls+n.refusedLogins > 0 {
		c.writeRemark(formatCount(n.refusedCalls, "unauthorized call") + " and " + formatCount(n.refusedLogins, "unauthorized login") +
			" were rejected; the nodes' audit logs show the calls with request id " + c.id + ".")
	}
	if n := c.count.earlier; n > 0 {
		c.reportNotice("Not checked: " + formatCount(n, "login") + " that must fail. Logins that were rejected in an earlier run " +
			"are not repeated for 15 s, because newer releases of sshd block clients that fail often.")
	}

	if strict := slices.DeleteFunc(c.listAnswering(),
		func(n *state.Node) bool { return !c.hasStrictPenalties(n) }); len(strict) > 0 &&
		c.s.Params.SSHSetup && c.opts.FailingLogins {
		c.reportNotice("No login that must fail was tried on " + formatCount(len(strict), "node") +
			", because sshd would block the address that it came from (PerSourcePenalties).")
	}
	if n := c.count.cutOff; n > 0 {
		c.reportNotice(strconv.Itoa(n) + " attempts between nodes that are not candidates did not arrive, " +
			"because of a firewall (which is allowed) or a network problem.")
	}
}

// peerProbe is a test in which a regular node makes unauthorized calls to another node, which must
// refuse them.
type peerProbe struct {
	from, to *state.Node
	login    bool // whether the source also tries an unauthorized SSH login
	reply    rpc.ProbeReply
	err      error
	skipped  skipReason
}

// makeProbeAttempts wraps each probe in an attempt that runAttempts can schedule.
func (c *check) makeProbeAttempts(ctx context.Context, all []*peerProbe) []attempt {
	list := make([]attempt, 0, len(all))
	for _, p := range all {
		list = append(list, attempt{
			kind: unauthorized,
			from: p.from.UUID,
			to:   p.to.UUID,
			run:  func() verdict { return c.runProbe(ctx, p) },
			skip: func(why skipReason) { p.skipped = why },
		})
	}
	return list
}

// planProbes chooses the target nodes for each regular node's unauthorized test calls. The choice
// rotates every 15 seconds, so that later runs test different pairs. The pairs that led to a finding in an
// earlier run are added.
func (c *check) planProbes() []*peerProbe {
	nodes := c.listAnswering()
	each := min(targetsEach, len(nodes)-1)
	if c.opts.AllPairs {
		each = len(nodes) - 1
	}

	canProbe := func(from *state.Node) bool {
		return c.isProbeSource(from) && c.answers[from.UUID].Version == c.held.At()
	}
	shift := int(c.now.Unix() / 15 % 1024)
	var all []*peerProbe
	for k := range each {
		for i, from := range nodes {
			if !canProbe(from) {
				continue
			}
			// The target is 1 to len(nodes)-1 positions after the source, so a node never probes
			// itself.
			others := len(nodes) - 1
			all = append(all, &peerProbe{from: from, to: nodes[(i+1+(shift+k)%others)%len(nodes)]})
		}
	}

	for _, l := range slices.Concat(c.listOpenLinks(state.CheckRefusedCalls), c.listOpenLinks(state.CheckUnknownKey)) {
		from, to := c.s.Node(l.from), c.s.Node(l.to)
		isPlanned := slices.ContainsFunc(all, func(p *peerProbe) bool { return p.from == from && p.to == to })
		if !isPlanned && canProbe(from) && slices.Contains(nodes, to) {
			all = append(all, &peerProbe{from: from, to: to})
		}
	}
	return all
}

// isProbeSource reports whether n is a node in service whose calls and logins the others must refuse.
func (c *check) isProbeSource(n *state.Node) bool {
	return c.held.Candidate(n.UUID) == nil && n.Joined && !n.Flags.Offline
}

func (c *check) runProbe(ctx context.Context, p *peerProbe) verdict {
	ctx, cancel := context.WithTimeout(ctx, singleProbeTimeout)
	defer cancel()

	began := time.Now()
	req := rpc.ProbeRequest{Calls: []cluster.NodeID{p.to.UUID}, Logins: []cluster.NodeID{}}
	p.login = p.login && !c.silentSSHD.hasNode(p.to.UUID)
	if p.login { // false if the target's sshd has already timed out
		req.Logins = append(req.Logins, p.to.UUID)
	}

	p.reply, p.err = c.ask.Probe(ctx, p.from.UUID, req)
	switch slow := time.Since(began) >= unansweredAfter; {
	case p.err != nil && (slow || cluster.CodeOf(p.err) == cluster.CodeUnavailable):
		return verdict{fromGone: sourceSilent}
	case slow && !isAnswered(p.reply):
		return verdict{toGone: noAnswer}
	}
	return verdict{}
}

// isAnswered reports whether the target node answered every call and login in r, however slowly.
func isAnswered(r rpc.ProbeReply) bool {
	return !slices.ContainsFunc(r.Calls, func(c rpc.ProbedCall) bool {
		return c.Identity == cluster.CodeUnavailable || c.Nothing == cluster.CodeUnavailable
	}) && !slices.ContainsFunc(r.Logins, func(l rpc.ProbedLogin) bool {
		return l.Outcome != rpc.LoginRefused && l.Outcome != rpc.LoginAdmitted
	})
}

const untestedCause = "some unauthorized attempts could not be made"

// reportProbe reports the result of probe p. The parameter refuses is true if the target refused all
// of the master's own test calls.
func (c *check) reportProbe(p *peerProbe, refuses bool) {
	warn := func(code, text string) {
		c.addFinding("WARNING", code, "node", string(p.from.Name), text).groupUnder(untestedCause)
	}
	about := "could not test what node '" + string(p.to.Name) + "' refuses: "

	switch {
	case p.skipped == noAnswer:
		c.count.cutOff++
	case p.skipped != 0:
		warn(wire.CodeNodeRPC, about+p.skipped.String())
	case p.err != nil:
		warn(wire.CodeNodeRPC, about+describeError(p.err))
	default:
		c.reportProbeCalls(p, about, warn, refuses)
		c.reportProbeLogins(p, about, warn, refuses)
	}
}

func (c *check) reportProbeCalls(p *peerProbe, about string, warn func(code, text string), refuses bool) {
	if len(p.reply.Calls) != 1 || p.reply.Calls[0].Node != p.to.UUID {
		warn(wire.CodeNodeRPC, about+"there was no attempt")
		return
	}

	r := p.reply.Calls[0]
	for _, a := range []struct {
		what      string
		got, want cluster.Code
	}{
		{"although it is no master candidate", r.Identity, cluster.CodeNotInMap},
		{"without a certificate", r.Nothing, cluster.CodeNoCertificate},
	} {
		switch a.got {
		case a.want:
			c.count.refusedCalls++
		case rpc.ProbeServed:
			c.reportPeerClaim(p, wire.CodeNodeGate, "could read what only a candidate may read, "+a.what, refuses)
		case cluster.CodeUnavailable:
			c.count.cutOff++
			return
		case cluster.CodeBusy:
			warn(wire.CodeNodeRPC, about+joinLines(r.Error))
			return
		default:
			c.reportPeerClaim(p, wire.CodeNodeGate, "was refused, "+a.what+", with '"+string(a.got)+"' instead of '"+string(a.want)+"'", refuses)
		}
	}
}

func (c *check) reportProbeLogins(p *peerProbe, about string, warn func(code, text string), refuses bool) {
	if !p.login {
		return
	}
	if len(p.reply.Logins) != 1 || p.reply.Logins[0].Node != p.to.UUID {
		warn(wire.CodeNodeSSH, about+"there was no attempt")
		return
	}

	switch r := p.reply.Logins[0]; r.Outcome {
	case rpc.LoginRefused:
		c.count.addRefusedLogin(r.AgeSeconds > 0)
	case rpc.LoginCutOff:
		c.count.cutOff++
	case rpc.LoginAdmitted:
		if !c.acceptsAnyKey[p.to.UUID] {
			c.acceptsAnyKey[p.to.UUID] = true
			c.reportPeerClaim(p, wire.CodeNodeSSH, "could log in here as root with a key that nobody authorized", refuses).
				setCheck(state.CheckUnknownKey).
				setCause(anyKeyCause, "according to "+string(p.from.Name)).setRemedies(RepairNone, c.adviseOnAnyKey(p.to)...)
		}
	default:
		// If the candidates' logins to this target failed too, the problem is already reported.
		if !c.noLogin[p.to.UUID] {
			c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(p.from.Name), about+joinLines(r.Error)).
				setCause(untestedCause, "a login to "+string(p.to.Name)+": "+cutToReason(r.Error)).
				setRemedies(RepairNone, c.adviseOnLogin(p.to, r.ClassifyError())...)
		}
	}
}

// reportPeerClaim reports that, according to node p.from, node p.to did not properly refuse an
// unauthorized attempt. p.from may be lying, so the finding names it as the source of the claim. The
// parameter refuses is true if p.to refused the master's own test calls.
func (c *check) reportPeerClaim(p *peerProbe, code, what string, refuses bool) *Finding {
	own := "the master's own attempts there were not refused either"
	if refuses {
		own = "the master's own attempts there were refused"
	}
	f := c.reportNode(p.to, code, "node '%s' says that it %s; %s", p.from.Name, what, own).
		groupUnder("another node says that it does not refuse what it must").setCheck(state.CheckRefusedCalls).setPeer(p.from)
	f.setRemedies(RepairNone,
		giveAdvice("either %s or %s is compromised or defective: compare their programs with those of the other nodes", p.to.Name, p.from.Name),
		giveAdvice("the audit log of %s shows with request id %s what it refused", p.to.Name, c.id),
		runInCluster("gnt-node modify --offline=yes --auto-promote NODE").WithCondition("if you know which one is at fault"),
		runInCluster("gnt-node add --readd NODE").WithCondition("after a new installation"))
	return f
}

// probeFailure describes an unauthorized test call that could not be made, or was not refused as
// expected.
type probeFailure struct{ code, text string }

// masterProbes holds the results of the unauthorized test calls that the master itself makes to the
// nodes.
type masterProbes struct {
	problems []probeFailure // why some attempts were impossible
	found    map[cluster.NodeID][]probeFailure
	refused  int // number of calls that were correctly refused
}

// hasTested reports whether all of the master's test calls reached the node, and got an answer.
func (m masterProbes) hasTested(node cluster.NodeID) bool {
	failures, isAsked := m.found[node]
	return isAsked && len(m.problems) == 0 && !slices.ContainsFunc(failures, func(f probeFailure) bool { return f.code == wire.CodeNodeRPC })
}

// probeFromMaster checks that every responsive node refuses three simulated attacks: a forged map, a
// replayed old map, and a call with an unlisted certificate. That certificate is signed by the cluster
// CA, as if a thief had stolen the CA key.
func (c *check) probeFromMaster(ctx context.Context) (all masterProbes) {
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()

	outsider, err := c.ask.Outsider(c.s)
	if err != nil {
		all.problems = append(all.problems, probeFailure{wire.CodeClusterCert, "the cluster's CA cannot sign a certificate: " + err.Error()})
	} else {
		defer func() { _ = outsider.Close() }() // the client is discarded, so an error does not matter
	}

	forged, ferr := forgeMap(c.held, c.now)
	if ferr != nil {
		all.problems = append(all.problems, probeFailure{wire.CodeClusterConfig, "the candidate map cannot be encoded again: " + ferr.Error()})
	}
	old, replay := c.ask.OldMap()

	var mu sync.Mutex
	all.found = map[cluster.NodeID][]probeFailure{}
	task.ForEach(c.listAnswering(), task.Unlimited, func(_ int, n *state.Node) {
		var list []probeFailure
		calls := 0
		if outsider != nil {
			calls++
			list = append(list, checkRejection("a certificate that the CA has just signed but the map does not list",
				outsider.Read(ctx, n.UUID), cluster.CodeNotInMap)...)
		}
		if ferr == nil {
			calls++
			list = append(list, c.offerMap(ctx, n, "a forged candidate map", forged, cluster.CodeBadSignature)...)
		}
		if replay && c.answers[n.UUID].Version == c.held.At() {
			calls++
			list = append(list, c.offerMap(ctx, n, "an old candidate map", old, cluster.CodeMapOlder, cluster.CodeBadSignature)...)
		}

		mu.Lock()
		defer mu.Unlock()
		all.refused += calls - len(list)
		all.found[n.UUID] = list
	})
	return all
}

func (c *check) offerMap(ctx context.Context, n *state.Node, what string, env candmap.Envelope, want ...cluster.Code) []probeFailure {
	_, err := c.ask.PutMap(ctx, n.UUID, rpc.MapDelivery{Maps: []candmap.Envelope{env}})
	return checkRejection(what, err, want...)
}

// checkRejection checks that a test call was refused with one of the given error codes. It returns nil
// if so, and a single failure otherwise. The parameter what describes the certificate or map that
// the call offered.
func checkRejection(what string, err error, want ...cluster.Code) []probeFailure {
	switch code := cluster.CodeOf(err); {
	case err == nil:
		return []probeFailure{{wire.CodeNodeGate, "it accepted " + what}}
	case slices.Contains(want, code):
		return nil
	case code == cluster.CodeUnavailable || code == cluster.CodeBusy || code == "":
		return []probeFailure{{wire.CodeNodeRPC, "while offering it " + what + ": " + describeError(err)}}
	default:
		return []probeFailure{{wire.CodeNodeGate, "it refused " + what + " with '" + string(code) + "' instead of '" + string(want[0]) + "'"}}
	}
}

// forgeMap returns a forged successor of the given map, to test that nodes refuse it. The signatures
// carry the voters' key IDs, but are made with a throwaway key. Real keys must not be used, because
// somebody could collect the resulting valid signatures. The forged map changes no rights, so nobody
// gains access if a broken node accepts it.
func forgeMap(held *candmap.Verified, now time.Time) (candmap.Envelope, error) {
	m := *held.Map
	m.Version++
	m.Previous = held.Hash
	m.Issued = candmap.Stamp(now)
	payload, err := m.Encode()
	if err != nil {
		return candmap.Envelope{}, err
	}

	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return candmap.Envelope{}, err
	}
	sig, err := candmap.SignMap(key, payload)
	if err != nil {
		return candmap.Envelope{}, err
	}

	env := candmap.MapEnvelope(payload, sig)
	for _, e := range held.Candidates {
		if e.Voter {
			env.Signatures = append(env.Signatures, candmap.Signature{KeyID: candmap.KeyIDOf(e.Signing.Public()), Sig: sig.Sig})
		}
	}
	return env, nil
}
