package verify

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/textform"
	"rolekey/masterd/hooks"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
)

// field is a cluster for tests of verify: node 1 is the master, 2 and 3 are the other voters, 4 is
// regular, 5 is offline and 6 is drained.
type field struct {
	Asker // nil: a call that no test answers panics

	t       *testing.T
	lab     *statetest.Lab
	held    *candmap.Verified
	answers map[cluster.NodeID]*rpc.NodeState
	errs    map[cluster.NodeID]error
	logins  func(from, to cluster.NodeID) string
	late    func(node cluster.NodeID, a *rpc.NodeState) // changes an answer before it is returned
	clocks  map[cluster.NodeID]time.Time                // of nodes that refuse to report their state
	scripts hooks.Report
	idle    *hooks.Idle                                     // nodes on which none were to run
	facts   map[cluster.NodeID]rpc.NodeFacts                // nil: no faults
	telling func(node cluster.NodeID, facts *rpc.NodeFacts) // changes facts before they are returned
	voting  func(*roles.View)
	looked  func() // runs before verify reads state and map
	opts    string
	lines   []string
	report  Report

	lockErrs    map[cluster.NodeID]error // of Lock
	tpm         map[cluster.NodeID]rpc.TPMState
	strangers   func(from cluster.NodeID, r *rpc.ProbeReply) error
	connects    func(from, to cluster.NodeID) (rpc.ProbeReply, error)               // answers a test connection to a masterd
	loginsAt    func(from cluster.NodeID, to rpc.SSHTarget) string                  // used instead of logins, if set
	gullible    map[cluster.NodeID]bool                                             // accept all calls
	refuses     error                                                               // what stale nodes say of the newest map
	noProbes    map[cluster.NodeID]bool                                             // cannot make attempts to log in
	takesAll    map[cluster.NodeID]bool                                             // their sshd accepts every login
	rootKeys    map[cluster.NodeID][]rpc.RootKey                                    // keys in lines of others
	ownSSHD     func(node cluster.NodeID, p rpc.OwnSSHDProbe, r *rpc.OwnSSHDResult) // changes what a node's own sshd answers
	handshakes  atomic.Int32                                                        // with any sshd
	failures    atomic.Int32                                                        // keys that an sshd has refused to another node
	otherKeys   bool                                                                // each sshd has an AuthorizedKeysCommand
	privateKeys map[cluster.NodeID][]rpc.KeyCopy
}

func newField(t *testing.T) *field {
	t.Helper()
	lab := statetest.New(t)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
	for i := 2; i <= 6; i++ {
		lab.Add(i)
	}
	lab.Promote(2)
	lab.Promote(3)
	lab.Do(state.KindSetVoters, state.SetVoters{Voters: []cluster.NodeID{statetest.ID(1), statetest.ID(2), statetest.ID(3)}})
	lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{CandidatePoolSize: new(3)}})
	lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(5), Flags: &state.FlagPatch{Offline: new(true)}})
	lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(6), Flags: &state.FlagPatch{Drained: new(true)}})
	f := &field{
		t: t, lab: lab, errs: map[cluster.NodeID]error{}, opts: `{"error_codes":true}`,
		logins: func(cluster.NodeID, cluster.NodeID) string { return "" },
	}
	ca, err := pki.NewCA(cluster.UUID{1}, "lab.test", lab.Now)
	if err != nil {
		t.Fatal(err)
	}
	lab.S.CA.Cert = ca.Cert.Raw
	f.publish()
	return f
}

// publish publishes the newest map of the chain, and gives it to all nodes.
func (f *field) publish() {
	f.t.Helper()
	f.held = f.verified()
	f.answers = map[cluster.NodeID]*rpc.NodeState{}
	for _, n := range f.lab.S.SortedNodes() {
		f.answers[n.UUID] = f.clean(n)
	}
}

func (f *field) verified() *candmap.Verified {
	f.t.Helper()
	e := f.lab.S.Head()
	v, err := candmap.Genesis(f.signed(e.Payload), e.Hash)
	if err != nil {
		f.t.Fatal(err)
	}
	return v
}

// signed returns a map with the signatures of all current voters.
func (f *field) signed(payload []byte) candmap.Envelope {
	f.t.Helper()
	env := candmap.MapEnvelope(payload)
	for _, id := range f.lab.S.Voters() {
		sig, err := candmap.SignMap(f.key(f.lab.S.Node(id)), payload)
		if err != nil {
			f.t.Fatal(err)
		}
		env = candmap.Merge(env, sig)
	}
	return env
}

// key returns the private key for a node's signing key. statetest derives these keys from
// numbers, so key tries them.
func (f *field) key(n *state.Node) ed25519.PrivateKey {
	for gen := range 1000 {
		seed := cluster.DigestOf(fmt.Appendf(nil, "seed of %d", int(n.UUID[7])<<16+gen))
		k := ed25519.NewKeyFromSeed(seed[:])
		if slices.Equal([]byte(n.Keys.Signing), k.Public().(ed25519.PublicKey)) {
			return k
		}
	}
	f.t.Fatalf("no key for %s", n.Name)
	return nil
}

// clean returns the answer of a node without faults.
func (f *field) clean(n *state.Node) *rpc.NodeState {
	year := f.lab.Now.Add(365 * 24 * time.Hour)
	a := &rpc.NodeState{
		Node: n.UUID, Name: n.Name, Time: f.lab.Now, Version: f.held.At(), Hash: f.held.Hash, Roster: f.held.Roster,
		LeaseSeconds: f.held.LeaseSeconds, Policy: f.held.Policy, Fresh: true, Server: n.Server[0], Identity: n.Identity[0],
		ServerEnds: year, IdentityEnds: year, SSHSetup: true, Authorized: f.authorized(), People: f.people(n),
	}
	if n.Keys != nil {
		a.Client, a.MasterKeys, a.PrivateKey, a.PublicKey = n.Keys.Client, true, true, &n.Keys.SSH[0]
	}
	return a
}

func (f *field) authorized() (keys []cluster.SSHKey) {
	for _, c := range f.held.Candidates {
		if f.held.SSHReach == cluster.ReachCandidates || c.UUID == f.held.Master {
			keys = append(keys, c.SSH...)
		}
	}
	return keys
}

func (f *field) people(n *state.Node) (keys []cluster.SSHKey) {
	for _, p := range f.held.ListPeopleOn(n.UUID) {
		keys = append(keys, p.SSH...)
	}
	return keys
}

func (f *field) at(i int) *rpc.NodeState { return f.answers[statetest.ID(i)] }

func (f *field) node(i int) *state.Node { return f.lab.S.Node(statetest.ID(i)) }

// State implements Asker.
func (f *field) State(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error) {
	if err := f.errs[node]; err != nil {
		return rpc.NodeState{}, err
	}
	a := f.answers[node]
	if a == nil { // the node never answers
		<-ctx.Done()
		return rpc.NodeState{}, ctx.Err()
	}
	answer := *a
	if f.late != nil {
		f.late(node, &answer)
	}
	return answer, nil
}

// Clock implements ClockReader.
func (f *field) Clock(_ context.Context, node cluster.NodeID) (time.Time, error) {
	return f.clocks[node], nil
}

// Facts implements Asker.
func (f *field) Facts(_ context.Context, node cluster.NodeID, r rpc.FactsRequest) (rpc.NodeFacts, error) {
	if got, ok := f.facts[node]; ok {
		return got, nil
	}
	out := rpc.NodeFacts{Files: map[string]cluster.Digest{"ssconf_master_node": {1}}, StartFiles: &readiness.StartFiles{Intact: true}}
	for _, e := range f.held.Candidates {
		if len(e.SSH) > 0 && len(r.Keys) == 0 {
			return out, errors.New("no keys are asked for")
		}
	}
	if f.telling != nil {
		f.telling(node, &out)
	}
	return out, nil
}

// told completes the facts that a node reports about itself.
func (f *field) told(facts rpc.NodeFacts) rpc.NodeFacts {
	facts.Files = map[string]cluster.Digest{"ssconf_master_node": {1}}
	return facts
}

// Voting implements Asker.
func (f *field) Voting(context.Context) roles.View {
	v := roles.View{
		Leader: f.lab.S.Master, MapVoters: f.lab.S.Voters(), RaftVoters: f.lab.S.Voters(),
		CaughtUp: func(cluster.NodeID) bool { return true }, Reachable: func(cluster.NodeID) bool { return true },
	}
	for _, n := range f.lab.S.Candidates() {
		v.Candidates = append(v.Candidates, n.UUID)
		if !n.Voter {
			v.RaftNonvoters = append(v.RaftNonvoters, n.UUID)
		}
	}
	if f.voting != nil {
		f.voting(&v)
	}
	return v
}

// HooksExcept implements Asker.
func (f *field) HooksExcept(_ context.Context, idle *hooks.Idle, _ func(cluster.NodeID) bool) hooks.Report {
	f.idle = idle
	return f.scripts
}

// Probe implements Asker. The nodes refuse what they must refuse.
func (f *field) Probe(_ context.Context, node cluster.NodeID, r rpc.ProbeRequest) (rpc.ProbeReply, error) {
	var reply rpc.ProbeReply
	if r.OwnSSHD != nil {
		return rpc.ProbeReply{OwnSSHD: f.probeOwnSSHD(node, *r.OwnSSHD)}, nil
	}
	if !r.Masterd.IsZero() {
		if f.connects == nil {
			return reply, nil
		}
		return f.connects(node, r.Masterd)
	}
	f.handshakes.Add(int32(len(r.Logins)))
	f.failures.Add(int32(len(r.Logins)))
	for _, id := range r.Calls {
		reply.Calls = append(reply.Calls, rpc.ProbedCall{Node: id, Identity: cluster.CodeNotInMap, Nothing: cluster.CodeNoCertificate})
	}
	for _, id := range r.Logins {
		reply.Logins = append(reply.Logins, rpc.ProbedLogin{Node: id, Outcome: rpc.LoginRefused})
	}
	if f.strangers != nil {
		return reply, f.strangers(node, &reply)
	}
	return reply, nil
}

func (f *field) probeOwnSSHD(node cluster.NodeID, p rpc.OwnSSHDProbe) *rpc.OwnSSHDResult {
	f.handshakes.Add(1)
	r := &rpc.OwnSSHDResult{Stranger: rpc.LoginRefused}
	if f.takesAll[node] {
		r.Stranger = rpc.LoginAdmitted
	}
	if f.ownSSHD != nil {
		f.ownSSHD(node, p, r)
	}
	return r
}

// PutMap implements Asker. The nodes verify maps.
func (f *field) PutMap(_ context.Context, node cluster.NodeID, d rpc.MapDelivery) (rpc.MapAck, error) {
	if f.gullible[node] || d.Maps[0].Hash() == f.held.Hash {
		return rpc.MapAck{}, f.refuses
	}
	_, err := candmap.Follow(f.held, d.Maps[0])
	if err == nil {
		f.t.Errorf("a map that nodes accept was delivered: %s", d.Maps[0].Payload)
	}
	return rpc.MapAck{}, err
}

// OldMap implements Asker.
func (f *field) OldMap() (candmap.Envelope, bool) {
	for _, l := range f.lab.S.Chain {
		if f.held.At().Newer(l.Version) {
			return f.signed(l.Payload), true
		}
	}
	return candmap.Envelope{}, false
}

// Outsider implements Asker.
func (f *field) Outsider(*state.State) (Outsider, error) { return outsider{f}, nil }

type outsider struct{ f *field }

// Read implements Outsider.
func (o outsider) Read(_ context.Context, node cluster.NodeID) error {
	if o.f.gullible[node] {
		return nil
	}
	return cluster.Errorf(cluster.CodeNotInMap, "no")
}

// Close implements Outsider.
func (outsider) Close() error { return nil }

// SSHProbe implements Asker.
func (f *field) SSHProbe(_ context.Context, node cluster.NodeID, r rpc.SSHProbeRequest) (rpc.SSHProbeReply, error) {
	if f.logins == nil || f.noProbes[node] {
		return rpc.SSHProbeReply{}, errors.New("no answer")
	}
	var reply rpc.SSHProbeReply
	ownKeysOnly := r.OwnKeysOnly
	for _, target := range r.Targets {
		r := rpc.SSHProbeResult{Node: target.Node}
		if f.handshakes.Add(1); !ownKeysOnly {
			f.failures.Add(1)
			r.Stranger = rpc.LoginRefused
		}
		if f.loginsAt != nil {
			r.Error = f.loginsAt(node, target)
		} else {
			r.Error = f.logins(node, target.Node)
		}
		r.Fault = findLoginFault(r.Error)
		if f.takesAll[target.Node] && !ownKeysOnly {
			r.Stranger = rpc.LoginAdmitted
		}
		reply.Results = append(reply.Results, r)
	}
	return reply, nil
}

// findLoginFault returns the code that noded sends with the error of a login in these tests.
func findLoginFault(text string) fault.Code {
	for _, f := range (fault.List{
		{Code: fault.NoCommand, Text: "no command runs"},
		{Code: fault.TooSlow, Text: "too slowly"},
		{Code: fault.Blocked, Text: textform.LoginBlocked},
		{Code: fault.UnknownHostKey, Text: textform.LoginHostKey},
		{Code: fault.LoginRefused, Text: "unable to authenticate"},
		{Code: fault.LoginRefused, Text: "handshake failed: EOF"},
	}) {
		if strings.Contains(text, f.Text) {
			return f.Code
		}
	}
	return fault.Unreachable
}

// refuseLogins returns the faults of a node whose sshd refuses the cluster's keys for the given reason.
func refuseLogins(why string) fault.List { return fault.List{{Code: fault.LoginRefused, Text: why}} }

// RootKeys implements KeyFinder.
func (f *field) RootKeys(_ context.Context, node cluster.NodeID) (rpc.RootKeysReply, error) {
	return rpc.RootKeysReply{Keys: f.rootKeys[node], Private: f.privateKeys[node]}, f.errs[node]
}

// view implements View.
func (f *field) view() (*state.State, *candmap.Verified) {
	if f.looked != nil {
		f.looked()
	}
	return f.lab.S, f.held
}

// run verifies and returns the verdict and the lines of errors and warnings.
func (f *field) run() (bool, []string) {
	f.t.Helper()
	f.lines = nil
	var bad []string
	report, err := Run(f.t.Context(), f, f.view, json.RawMessage(f.opts),
		func() time.Time { return f.lab.Now }, func(line string) {
			f.lines = append(f.lines, line)
			if strings.HasPrefix(line, "  - ") && !strings.HasPrefix(line, "  - NOTICE") {
				bad = append(bad, line)
			}
		})
	if err != nil {
		f.t.Fatal(err)
	}
	for _, found := range report.Findings {
		if found.Row.Remedy == "" || strings.Contains(found.Row.Remedy, "NAME") {
			f.t.Errorf("what to do about %q: %q", found.Row.Text, found.Row.Remedy)
		}
	}
	f.report = report
	return report.OK(), bad
}

var errUnanswered = cluster.Errorf(cluster.CodeUnavailable, "the test does not answer this call")

func (*field) VersionAt(context.Context, rpc.Target) (rpc.VersionReply, error) {
	return rpc.VersionReply{}, errUnanswered
}

func (*field) AwaitGrants(context.Context, cluster.NodeID, rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	return rpc.GrantsReport{}, errUnanswered
}

func (*field) FetchOverruledClaim(context.Context, cluster.NodeID) (rpc.OverruledClaim, error) {
	return rpc.OverruledClaim{}, errUnanswered
}

func (*field) RefusesLog(cluster.NodeID) bool  { return false }
func (*field) IsEvicted(cluster.NodeID) bool   { return false }
func (*field) IsUnlocking(cluster.NodeID) bool { return false }

func (f *field) Rotations() []grants.Rotation {
	st, now := f.lab.S, f.lab.Now
	return rotation.MakePlan(rotation.Input{State: st, Notes: rotation.FollowNotes(nil, st, now), Now: now}).Rotations
}

func (f *field) RefreshRotations(context.Context) []grants.Rotation { return f.Rotations() }
