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
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Prober makes calls that nodes must refuse.
type Prober interface {
	// Probe makes a node try such calls with others.
	Probe(ctx context.Context, node cluster.NodeID, r rpc.ProbeRequest) (rpc.ProbeReply, error)
	// PutMap delivers maps.
	PutMap(ctx context.Context, node cluster.NodeID, d rpc.MapDelivery) (rpc.MapAck, error)
	// OldMap returns a map that is no longer in force, if one is still known.
	OldMap() (candmap.Envelope, bool)
	// Outsider returns a caller with a new candidate certificate, signed by the cluster's
	// CA, that no map lists.
	Outsider(s *state.State) (Outsider, error)
}

// Outsider makes calls that every node must refuse.
type Outsider interface {
	Read(ctx context.Context, node cluster.NodeID) error // a call that only candidates may make
	Close() error
}

// targetsEach is the number of other nodes that each regular node tries.
const targetsEach = 2

// counted counts the attempts of a run by their results.
type counted struct {
	logins, refusedLogins, refusedCalls int
	earlier                             int // refused logins of a run just before this one
	cutOff                              int // did not reach the other node
}

// reportRejections reports the results of the attempts that must fail, from regular nodes and from
// this node. Each attempt causes a line in the audit log of the node that refuses it. All
// attempts of a run have the same request id, by which people can recognise them. The id
// grants no trust.
func (c *check) reportRejections(a *attempts) {
	c.writeSection("Verifying refusals")
	for _, f := range a.own.problems {
		c.reportError(f.code, "cluster", "", "%s", f.text)
	}
	c.count.refusedCalls += a.own.refused

	old := map[cluster.NodeID]bool{}
	for _, p := range a.probes {
		c.reportProbe(p, old, len(a.own.found[p.to.UUID]) == 0)
	}
	if c.s.Params.SSHSetup {
		c.reportOwnOffers(a.offers)
		c.reportOlderNodes()
	}

	c.forEachAnswer(func(n *state.Node, _ rpc.NodeState) {
		for _, f := range a.own.found[n.UUID] {
			text := "does not refuse what it must"
			if f.code == CodeNodeRPC {
				text = "noded does not answer the test of its refusals"
			}
			c.reportNode(n, f.code, "%s", f.text).groupUnder(text)
		}
	})

	if n := c.count; n.refusedCalls+n.refusedLogins > 0 {
		c.writeRemark(formatCount(n.refusedCalls, "unauthorized call") + " and " + formatCount(n.refusedLogins, "unauthorized login") +
			" were rejected; the nodes' audit logs show the calls with request id " + c.id + ".")
	}
	if n := c.count.earlier; n > 0 {
		c.writeRemark("Of these logins " + strconv.Itoa(n) + " were rejected in an earlier run, " +
			"less than 15 s ago, and were not repeated: newer releases of sshd block clients that fail often.")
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

// peerProbe is an attempt of a regular node with another node.
type peerProbe struct {
	from, to *state.Node
	login    bool // it also tries to log in
	reply    rpc.ProbeReply
	err      error
	skipped  skipReason
}

// makeProbeAttempts makes regular nodes try a call, and some of them a login.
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

// planProbes pairs regular nodes with other nodes. The pairs change every few seconds, so
// consecutive runs test different ones.
func (c *check) planProbes() []*peerProbe {
	nodes := c.listAnswering()
	each := min(targetsEach, len(nodes)-1)
	if c.opts.AllPairs {
		each = len(nodes) - 1
	}
	shift := int(c.now.Unix() / 15 % 1024)
	var all []*peerProbe
	for k := range each {
		for i, from := range nodes {
			if c.held.Candidate(from.UUID) != nil || !from.Joined || c.answers[from.UUID].Version != c.held.At() {
				continue
			}
			// A node never tries itself.
			others := len(nodes) - 1
			all = append(all, &peerProbe{from: from, to: nodes[(i+1+(shift+k)%others)%len(nodes)]})
		}
	}
	return all
}

func (c *check) runProbe(ctx context.Context, p *peerProbe) verdict {
	ctx, cancel := context.WithTimeout(ctx, oneProbe)
	defer cancel()
	began := time.Now()
	req := rpc.ProbeRequest{Calls: []cluster.NodeID{p.to.UUID}, Logins: []cluster.NodeID{}}
	p.login = p.login && !c.silentSSHD.hasNode(p.to.UUID)
	if p.login { // skip an sshd that does not answer
		req.Logins = append(req.Logins, p.to.UUID)
	}
	p.reply, p.err = c.ask.Probe(ctx, p.from.UUID, req)
	switch slow := time.Since(began) >= unanswered; {
	case p.err != nil && cluster.CodeOf(p.err) == cluster.CodeNotFound:
		return verdict{fromGone: unknownProbe}
	case p.err != nil && (slow || cluster.CodeOf(p.err) == cluster.CodeUnavailable):
		return verdict{fromGone: sourceSilent}
	case slow && !isAnswered(p.reply):
		return verdict{toGone: noAnswer}
	}
	return verdict{}
}

// isAnswered reports whether the other node has answered all attempts, however late.
func isAnswered(r rpc.ProbeReply) bool {
	return !slices.ContainsFunc(r.Calls, func(c rpc.ProbedCall) bool {
		return c.Identity == cluster.CodeUnavailable || c.Nothing == cluster.CodeUnavailable
	}) && !slices.ContainsFunc(r.Logins, func(l rpc.ProbedLogin) bool {
		return l.Outcome != rpc.LoginRefused && l.Outcome != rpc.LoginAdmitted
	})
}

const untestedCause = "some unauthorized attempts could not be made"

// reportProbe reports the result of one attempt. refuses says whether the other node
// refused everything that this node tried.
func (c *check) reportProbe(p *peerProbe, old map[cluster.NodeID]bool, refuses bool) {
	warn := func(code, text string) {
		c.addFinding("WARNING", code, "node", string(p.from.Name), text).groupUnder(untestedCause)
	}
	about := "could not test what node '" + string(p.to.Name) + "' refuses: "
	switch {
	case p.skipped == unknownProbe || (cluster.CodeOf(p.err) == cluster.CodeNotFound && p.err != nil):
		if !old[p.from.UUID] {
			warn(CodeNodeVersion, unknownProbe.String())
		}
		old[p.from.UUID] = true
	case p.skipped == noAnswer:
		c.count.cutOff++
	case p.skipped != 0:
		warn(CodeNodeRPC, about+p.skipped.String())
	case p.err != nil:
		warn(CodeNodeRPC, about+describeError(p.err))
	default:
		c.reportProbeCalls(p, about, warn, refuses)
		c.reportProbeLogins(p, about, warn, refuses)
	}
}

func (c *check) reportProbeCalls(p *peerProbe, about string, warn func(code, text string), refuses bool) {
	if len(p.reply.Calls) != 1 || p.reply.Calls[0].Node != p.to.UUID {
		warn(CodeNodeRPC, about+"there was no attempt")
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
			c.reportPeerClaim(p, CodeNodeGate, "could read what only a candidate may read, "+a.what, refuses)
		case cluster.CodeUnavailable:
			c.count.cutOff++
			return
		case cluster.CodeBusy:
			warn(CodeNodeRPC, about+joinLines(r.Error))
			return
		default:
			c.reportPeerClaim(p, CodeNodeGate, "was refused, "+a.what+", with '"+string(a.got)+"' instead of '"+string(a.want)+"'", refuses)
		}
	}
}

func (c *check) reportProbeLogins(p *peerProbe, about string, warn func(code, text string), refuses bool) {
	if !p.login {
		return
	}
	if len(p.reply.Logins) != 1 || p.reply.Logins[0].Node != p.to.UUID {
		warn(CodeNodeSSH, about+"there was no attempt")
		return
	}

	switch r := p.reply.Logins[0]; r.Outcome {
	case rpc.LoginRefused:
		c.count.refusedLogins++
		if r.AgeSeconds > 0 {
			c.count.earlier++
		}
	case rpc.LoginCutOff:
		c.count.cutOff++
	case rpc.LoginAdmitted:
		if !c.acceptsAnyKey[p.to.UUID] {
			c.acceptsAnyKey[p.to.UUID] = true
			c.reportPeerClaim(p, CodeNodeSSH, "could log in here as root with a key that nobody authorized", refuses).
				setCause(anyKeyCause, "according to "+string(p.from.Name)).setRemedies(RepairNone, c.adviseOnAnyKey(p.to)...)
		}
	default:
		if !c.noLogin[p.to.UUID] { // it refuses candidates, too, which is already reported
			c.addFinding("WARNING", CodeNodeSSH, "node", string(p.from.Name), about+joinLines(r.Error)).
				setCause(untestedCause, "a login to "+string(p.to.Name)+": "+cutToReason(r.Error)).
				setRemedies(RepairNone, c.adviseOnLogin(p.to, r.ClassifyError())...)
		}
	}
}

// reportPeerClaim reports a statement of one node about another. The first node may lie, so the
// report names it.
func (c *check) reportPeerClaim(p *peerProbe, code, what string, refuses bool) *Finding {
	own := "the master's own attempts there were not refused either"
	if refuses {
		own = "the master's own attempts there were refused"
	}
	f := c.reportNode(p.to, code, "node '%s' says that it %s; %s", p.from.Name, what, own).
		groupUnder("another node says that it does not refuse what it must")
	f.setRemedies(RepairNone,
		giveAdvice("either %s or %s is compromised or defective: compare their programs with those of the other nodes", p.to.Name, p.from.Name),
		giveAdvice("the audit log of %s shows with request id %s what it refused", p.to.Name, c.id),
		runInCluster("gnt-node modify --offline=yes --auto-promote NODE").WithCondition("with the one that is at fault"),
		runInCluster("gnt-node add --readd NODE").WithCondition("after a new installation"))
	return f
}

// probeFailure is a wrong answer to a call that must be refused.
type probeFailure struct{ code, text string }

// masterProbes holds the results of this node's own attempts with all nodes.
type masterProbes struct {
	problems []probeFailure // why some attempts were impossible
	found    map[cluster.NodeID][]probeFailure
	refused  int // attempts that were refused, as they must be
}

// probeFromMaster makes the attempts of an attacker with every node: calls with a certificate
// from a stolen CA key, and forged and old maps.
func (c *check) probeFromMaster(ctx context.Context) (all masterProbes) {
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()

	outsider, err := c.ask.Outsider(c.s)
	if err != nil {
		all.problems = append(all.problems, probeFailure{CodeClusterCert, "the cluster's CA cannot sign a certificate: " + err.Error()})
	} else {
		defer func() { _ = outsider.Close() }() // nothing is kept
	}

	forged, ferr := forgeMap(c.held, c.now)
	if ferr != nil {
		all.problems = append(all.problems, probeFailure{CodeClusterConfig, "the candidate map cannot be encoded again: " + ferr.Error()})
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

// checkRejection compares an error with those that are expected.
func checkRejection(what string, err error, want ...cluster.Code) []probeFailure {
	switch code := cluster.CodeOf(err); {
	case err == nil:
		return []probeFailure{{CodeNodeGate, "it accepted " + what}}
	case slices.Contains(want, code):
		return nil
	case code == cluster.CodeUnavailable || code == cluster.CodeBusy || code == "":
		return []probeFailure{{CodeNodeRPC, "while offering it " + what + ": " + describeError(err)}}
	default:
		return []probeFailure{{CodeNodeGate, "it refused " + what + " with '" + string(code) + "' instead of '" + string(want[0]) + "'"}}
	}
}

// forgeMap makes the next map with forged signatures. It signs in the name of every voter,
// but with a new key that is discarded at once. Real keys must not be used, because
// somebody could collect their signatures. The map changes nothing, so a broken node that
// accepts it grants no rights.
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
