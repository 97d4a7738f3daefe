package keyserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Admit handles the two calls with which a machine joins the cluster.
//
// The first call has no certificate request, and identifies a map by the hash in the join token. The
// reply contains the chain of maps from that map to the newest. The chain proves to the caller that
// this server is a candidate of the cluster.
//
// The second call adds the node and returns its certificates.
func (s *Server) Admit(ctx context.Context, call Call, req rpc.AdmitRequest) (rpc.AdmitReply, error) {
	if len(req.Request) == 0 || bytes.Equal(req.Request, []byte("null")) {
		return s.introduce(req.Pin)
	}
	if err := s.master.Ready(); err != nil {
		return rpc.AdmitReply{}, err
	}

	body, err := decodeBody(req.Request)
	if err != nil {
		return rpc.AdmitReply{}, err
	}
	if err := s.checkProof(call, body, req); err != nil {
		return rpc.AdmitReply{}, err
	}
	if level := s.master.State().FeatureLevel; body.Features < level {
		return rpc.AdmitReply{}, cluster.Errorf(cluster.CodeUnsupportedFormat, "rolekey %.60s on %s knows feature level %d, and the cluster is at level %d",
			body.Software, body.Name, body.Features, level).WithHint("upgrade rolekey on that node, and join again with the same token")
	}

	a, err := s.prepare(call, body)
	if err == nil {
		_, err = s.master.Change(ctx, state.KindNodeAdmit, a, "node "+string(body.Name), call.Request)
		if cluster.CodeOf(err) == cluster.CodeInternal {
			err = fmt.Errorf("%w: %w", errInterrupted, err)
		}
	}
	if err != nil {
		st := s.master.State()
		record := st.JoinTokens[body.Record]
		if cluster.CodeOf(err) == cluster.CodeTokenNodeMismatch {
			// Make the error's hint suggest a new join token for the name that the machine has asked
			// for.
			record.Name = body.Name
		}
		return rpc.AdmitReply{}, st.Advise(record, err)
	}

	return s.welcome(body, req.Pin)
}

// errInterrupted is returned if committing or publishing a join fails with an unknown outcome,
// for example because this master loses its leadership. The node may or may not have been admitted, and
// repeats its request. The cause is not revealed to the node.
var errInterrupted = cluster.Errorf(cluster.CodeUnavailable, "the admission was interrupted on this master, whose log has the cause")

// introduce returns the chain of maps that proves to a joining machine who the candidates are. It
// returns an error unless pin is the hash of a stored map of this cluster.
func (s *Server) introduce(pin cluster.Digest) (rpc.AdmitReply, error) {
	var maps []candmap.Envelope
	for _, e := range s.master.State().Chain {
		if e.Hash == pin {
			maps = s.chainFromPin(e.Version, pin)
			break
		}
	}
	if len(maps) == 0 {
		return rpc.AdmitReply{}, cluster.Errorf(cluster.CodeTokenUnknown, "no map of this cluster has the hash that the join token pins").
			WithHint("the token is of another cluster or too old; make a new one on the master: gnt-node add NAME")
	}
	return rpc.AdmitReply{Maps: maps}, nil
}

// chainFromPin returns the chain of signed maps from version v to the newest. It returns nil unless the chain
// includes the map whose hash is pin.
func (s *Server) chainFromPin(v cluster.Version, pin cluster.Digest) []candmap.Envelope {
	before := cluster.Version{Epoch: v.Epoch, Version: v.Version - 1}
	maps := s.master.Chain(before)
	if !slices.ContainsFunc(maps, func(e candmap.Envelope) bool { return e.Hash() == pin }) {
		return nil
	}
	return maps
}

func decodeBody(raw json.RawMessage) (rpc.AdmitBody, error) {
	var body rpc.AdmitBody
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&body); err != nil {
		return body, cluster.Errorf(cluster.CodeBadFormat, "read admission request: %v", err)
	}
	return body, nil
}

// checkProof verifies that the caller holds the join token. It must run before any reply that describes
// the token's record, so that other callers learn nothing about that record.
func (s *Server) checkProof(call Call, body rpc.AdmitBody, req rpc.AdmitRequest) error {
	st := s.master.State()
	rec, err := st.JoinTokens.Lookup(body.Record)
	if err != nil {
		return err
	}

	claim := pki.Claim{
		Cluster:  st.Cluster.UUID,
		Record:   body.Record,
		Name:     body.Name,
		Request:  cluster.DigestOf(req.Request),
		Exporter: call.Exporter,
	}
	return pki.CheckProof(rec.PublicKey, claim, req.Proof)
}

// prepare validates a join request that has passed checkProof, issues the node's certificates, and
// returns the command that admits the node. A node that repeats its request with the same key gets the
// same certificates.
func (s *Server) prepare(call Call, body rpc.AdmitBody) (state.NodeAdmit, error) {
	st := s.master.State()
	identity, err := pki.ParseCSR(body.Identity)
	if err != nil {
		return state.NodeAdmit{}, err
	}
	server, err := pki.ParseCSR(body.Server)
	if err != nil {
		return state.NodeAdmit{}, err
	}

	rec, err := st.JoinTokens.Lookup(body.Record)
	if err != nil {
		return state.NodeAdmit{}, err
	}
	if err := rec.Check(s.now(), body.Name, call.Remote, identity.Pin); err != nil {
		return state.NodeAdmit{}, err
	}
	if err := cmp.Or(checkTokenDate(rec, s.now()), st.CheckTokenAuthor(rec, s.now())); err != nil {
		return state.NodeAdmit{}, err
	}

	a := state.NodeAdmit{
		Record:        body.Record,
		Remote:        call.Remote,
		Node:          rec.Node,
		Incarnation:   st.NextIncarnation(rec.Node),
		Name:          body.Name,
		HostKeys:      body.HostKeys,
		Server:        server.Pin,
		Identity:      identity.Pin,
		MasterCapable: true,
		VMCapable:     true,
	}
	a.Addresses, a.Ports = rec.Apply(body.Addresses, body.Ports)

	n := st.Node(rec.Node)
	if n != nil { // a node that is added again keeps its capabilities
		a.MasterCapable, a.VMCapable = n.Flags.MasterCapable, n.Flags.VMCapable
	}
	if rec.MasterCapable != nil {
		a.MasterCapable = *rec.MasterCapable
	}
	if rec.VMCapable != nil {
		a.VMCapable = *rec.VMCapable
	}

	if n != nil && rec.State == pki.RecordBound {
		a.Incarnation = n.Incarnation
		a.ServerCert = n.Certs.Server
		a.IdentityCert = n.Certs.Identity
		return a, nil
	}
	return a, s.issueBoth(st, &a, server, identity)
}

// maxTokenAhead is how far in the future a join token's creation time may lie. It allows for a hardware
// clock that is set to local time instead of UTC.
const maxTokenAhead = 24 * time.Hour

// checkTokenDate rejects a join token whose creation time is too far in the future. The clock was wrong
// at its creation or is wrong now, so the token would not expire on time.
func checkTokenDate(rec pki.Record, now time.Time) error {
	if rec.Created.Sub(now) <= maxTokenAhead {
		return nil
	}
	return cluster.Errorf(cluster.CodeTokenExpired, "this join token was made at %s, and the master's clock says %s",
		rec.Created.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339)).
		WithHint("if the master's clock is right, make a new token there: gnt-node add %s", rec.Name)
}

func (s *Server) issueBoth(st *state.State, a *state.NodeAdmit, server, identity pki.CSR) error {
	ca, err := issuer(st)
	if err != nil {
		return err
	}
	r := pki.Request{Kind: pki.KindServer, Node: a.Node, Name: a.Name, Addresses: a.Addresses, PublicKey: server.PublicKey}
	if a.ServerCert, err = ca.Issue(r, s.now()); err != nil {
		return err
	}
	r.Kind, r.PublicKey = pki.KindIdentity, identity.PublicKey
	a.IdentityCert, err = ca.Issue(r, s.now())
	return err
}

// welcome returns the reply for an admitted node, from the committed state.
func (s *Server) welcome(body rpc.AdmitBody, pin cluster.Digest) (rpc.AdmitReply, error) {
	st := s.master.State()
	n := st.NodeByName(body.Name)
	if n == nil {
		return rpc.AdmitReply{}, fmt.Errorf("admit %s: the node is gone again", body.Name)
	}

	reply, err := s.introduce(pin)
	if err != nil {
		return reply, err
	}

	for _, d := range st.Roster().Docs() {
		reply.Docs = append(reply.Docs, d)
	}
	if b, ok := s.master.Beacon(); ok {
		reply.Beacon = &b
	}

	reply.Node = n.UUID
	reply.CA = st.CA.Cert
	reply.Gossip = st.Gossip.Reveal()
	reply.Server, reply.Identity = n.Certs.Server, n.Certs.Identity
	reply.Replaced = findReplacedMachine(st, n)
	return reply, nil
}

// findReplacedMachine returns the previous machine of node n, if n was re-added and its last join
// replaced a machine. Otherwise it returns nil.
func findReplacedMachine(st *state.State, n *state.Node) *remaining.ReplacedMachine {
	id, isReplaced := state.Installation{Node: n.UUID, Incarnation: n.Incarnation - 1}.Locate(st)
	if !isReplaced {
		return nil
	}

	for _, m := range st.Revocations.Machines {
		if m.Node == id {
			return &remaining.ReplacedMachine{ID: remaining.IdentifyMachine(id), Addresses: m.Addresses}
		}
	}
	return nil
}
