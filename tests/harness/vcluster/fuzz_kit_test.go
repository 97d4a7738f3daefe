package vcluster

import (
	"crypto"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// routeFuzzer calls a daemon of the master's node as a stranger, and as a regular node.
type routeFuzzer struct {
	c        *Cluster
	to       netip.AddrPort
	stranger fuzzCaller
	member   fuzzCaller
	token    pki.TokenFields   // of a machine that may join
	words    map[string]string // that do not change
	fault    atomic.Pointer[string]
}

type fuzzCaller struct {
	*Loot
	conn *rpc.AdmissionConn // nil: none is open
}

// fuzzRoutes fuzzes all methods below the candidate tier. A daemon must not end, panic or report an
// internal error. One cluster serves all inputs, so a failure may depend on earlier ones.
func fuzzRoutes(f *testing.F, port uint16, all []rpc.Method, seeds []routeSeed) {
	methods := slices.DeleteFunc(all, func(m rpc.Method) bool { return m.Tier > rpc.TierMember })
	for n, m := range methods {
		if !slices.ContainsFunc(seeds, func(s routeSeed) bool { return s.method == m }) {
			f.Fatalf("method %s has no seed", m.Name)
		}
		for _, s := range seeds {
			if s.method == m {
				f.Add(uint8(n), false, s.arg, s.body, s.inner)
				f.Add(uint8(n), true, s.arg, s.body, s.inner)
			}
		}
	}
	z := newRouteFuzzer(f, port)
	f.Fuzz(func(t *testing.T, method uint8, member bool, arg, body, inner string) {
		m, caller := methods[int(method)%len(methods)], &z.stranger
		if member {
			caller = &z.member
		}
		reply, err := z.call(t, caller, m, arg, body, inner)
		t.Logf("%s: %d bytes, %v", m.Name, len(reply), err)
		z.noteFault(fmt.Sprint(string(reply), err))
		if fault := z.fault.Swap(nil); fault != nil {
			t.Error(*fault)
		}
		for _, n := range z.c.Nodes {
			if err := errors.Join(n.Exits()...); err != nil {
				t.Error(err)
			}
		}
	})
}

func newRouteFuzzer(f *testing.F, port uint16) *routeFuzzer {
	c := New(f, 2, Options{realTime: true, Pool: 1, Latency: -1, Lease: time.Minute})
	master, regular := c.Node(1), c.Node(2)
	c.offer(regular)
	text := strings.Replace(offered, "[grant.db]\n", "[grant.db]\nrestart = \"db.service\"\n", 1)
	parsed, err := grants.Parse("grants", text)
	c.must(err)
	c.change(state.KindGrants, state.GrantsChange{Text: text, Config: *parsed, Was: cluster.DigestOf([]byte(offered))})
	c.Settle()

	encoded, err := c.Token("node3.vc.test")
	c.must(err)
	token, err := pki.ParseToken(encoded)
	c.must(err)
	cert, err := os.ReadFile(regular.at.IdentityCert())
	c.must(err)
	key, err := os.ReadFile(regular.at.IdentityKey())
	c.must(err)
	identity, err := pairOf(cert, cluster.NewSecret(key))
	c.must(err)
	view, err := master.View()
	c.must(err)
	st, err := c.State()
	c.must(err)
	z := &routeFuzzer{
		c: c, to: netip.AddrPortFrom(master.Addr, port), token: token.Fields(),
		stranger: fuzzCaller{Loot: regular.thief(nil)}, member: fuzzCaller{Loot: regular.thief(identity)},
		words: map[string]string{
			"$CLUSTER": view.Cluster.String(), "$NODE": regular.ID.String(), "$RECORD": token.Fields().Record.String(),
			"$ENVELOPE": encodeJSON(view.Map), "$SIGNATURES": encodeJSON(view.Map.Signatures), "$HASH": view.Map.Hash().String(),
			"$BEACON": encodeJSON(master.signBeacon(view.Map)), "$ROSTER": cluster.DigestOf(view.Docs[0]).String(), "$LIST": st.GrantsOf(regular.ID).Digest().String(),
			"$PORTS": encodeJSON(st.Node(regular.ID).Ports), "$CSR": newCSR(f), "$OTHERCSR": newCSR(f), "$HOSTKEY": encodeJSON(st.Node(regular.ID).HostKeys[0]),
		},
	}
	c.logs.mu.Lock()
	defer c.logs.mu.Unlock()
	c.logs.tap = z.noteFault
	return z
}

// signBeacon returns a beacon of the only voter.
func (n *Node) signBeacon(of candmap.Envelope) candmap.Envelope {
	m, err := candmap.DecodeMap(of.Payload)
	n.c.must(err)
	b := candmap.Beacon{Cluster: m.Cluster, Epoch: m.Epoch, Version: m.Version, Map: of.Hash(), Time: candmap.Stamp(time.Now())}
	payload, err := b.Encode()
	n.c.must(err)
	sig, err := candmap.Sign(n.Steal().Signing, candmap.BeaconType, payload)
	n.c.must(err)
	return candmap.Merge(candmap.Envelope{PayloadType: candmap.BeaconType, Payload: payload}, sig)
}

// noteFault looks for the traces of a bug in a line of a log or an answer. The daemons contain
// panics, so nothing else shows them.
func (z *routeFuzzer) noteFault(text string) {
	for _, trace := range []string{"internal error in ", "panicked", "panic: ", "rpc failed"} {
		if strings.Contains(text, trace) {
			z.fault.CompareAndSwap(nil, &text)
		}
	}
}

func (z *routeFuzzer) call(t *testing.T, caller *fuzzCaller, m rpc.Method, arg, body, inner string) (reply []byte, err error) {
	if caller.conn == nil {
		if caller.conn, err = caller.caller.DialAdmission(t.Context(), z.to, nil); err != nil {
			t.Fatal(err)
		}
	}
	arg, body = z.expand(t, caller.conn.State(), arg, inner), z.expand(t, caller.conn.State(), body, inner)
	if m.Query == "" { // the client refuses most arguments in a path
		if base, _, variable := strings.Cut(m.Path, "{"); variable {
			m.Path = base + strings.ReplaceAll(arg, "{", "")
		}
		arg = ""
	}
	m.MaxBody = int64(len(body)) // the server applies its own limit
	err = caller.conn.Call(t.Context(), m, arg, []byte(body), &reply)
	if cluster.CodeOf(err) == cluster.CodeUnavailable {
		_ = caller.conn.Close() // it may be closed already
		caller.conn = nil
	}
	return reply, err
}

// expand puts in what mutation cannot find: the values of this cluster, and inner in the forms
// in which a body carries it. $TEXT is inner itself, $INNER its base64, $PROOF the proof of an
// admission with it, and $HOSTS the statement that the regular node signs for it.
func (z *routeFuzzer) expand(t *testing.T, conn tls.ConnectionState, text, inner string) string {
	pairs := []string{"$NOW", time.Now().UTC().Truncate(time.Millisecond).Format(time.RFC3339Nano)}
	for word, value := range z.words {
		pairs = append(pairs, word, value)
	}
	inner = strings.NewReplacer(pairs...).Replace(inner)
	pairs = append(pairs, "$TEXT", inner, "$INNER", base64.StdEncoding.EncodeToString([]byte(inner)))
	if strings.Contains(text, "$PROOF") {
		exporter, err := pki.Exporter(&conn)
		if err != nil {
			t.Fatal(err)
		}
		proof, err := pki.Prove(z.token.Seed, pki.Claim{
			Cluster: z.token.Cluster, Record: z.token.Record, Name: z.token.Name, Request: cluster.DigestOf([]byte(inner)), Exporter: exporter,
		})
		if err != nil {
			t.Fatal(err)
		}
		pairs = append(pairs, "$PROOF", base64.StdEncoding.EncodeToString(proof))
	}
	var hosts pki.Hosts
	if strings.Contains(text, "$HOSTS") && json.Unmarshal([]byte(inner), &hosts) == nil {
		signed, _ := pki.SignHosts(z.member.Client.PrivateKey.(crypto.Signer), hosts) // empty if hosts is invalid
		pairs = append(pairs, "$HOSTS", encodeJSON(signed))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func encodeJSON(v any) string {
	text, _ := json.Marshal(v) // all callers pass messages of the protocol
	return string(text)
}

// newCSR returns a certificate request for a new key, in base64.
func newCSR(t testing.TB) string {
	key, err := pki.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	der, err := pki.NewCSR(key)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(der)
}
