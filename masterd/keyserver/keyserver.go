// Package keyserver admits new nodes and issues certificates to admitted ones. It decides from the
// replicated state alone, and commits every decision as one command, so that a new master can continue.
//
// It gives these guarantees:
//   - Only the holder of a join token can request to join, and only over the connection on
//     which it proved that it holds the token.
//   - A join token can be used for one key only. It is bound to that key by compare-and-set after
//     all other checks. If a reply is lost, the node can repeat the request with the same key.
//   - The keyserver never receives a private key.
//   - A node gets certificates only for its own name and addresses, whatever its CSR contains.
//   - A node can change only the host keys of its own sshd, and receives only its own grants.
//
// A Server may be used concurrently.
package keyserver

import (
	"context"
	"net/netip"
	"runtime"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// Master is the elected master that the keyserver works for.
type Master interface {
	// State returns the newest applied state.
	State() *state.State
	// Ready returns nil if this node is the master and is ready to serve requests. Otherwise it returns
	// an error that identifies the master.
	Ready() error
	// Change commits a command and publishes the resulting map.
	Change(ctx context.Context, kind string, body any, actor, request string) (state.Result, error)
	// Added queues the job that finishes adding a newly admitted node.
	Added(ctx context.Context, name cluster.Name, request string) error
	// Chain returns the signed maps that a node needs in order to verify the newest map. The
	// parameter from is the version of the node's current map.
	Chain(from cluster.Version) []candmap.Envelope
	// Beacon returns the newest beacon, if any.
	Beacon() (candmap.Envelope, bool)
	// IsClockAgreed reports whether the clocks of most nodes are known to agree with the master's.
	IsClockAgreed() bool
}

// Server handles the nodes' requests for joining, certificates, grants and host key changes.
type Server struct {
	master  Master
	now     func() time.Time
	claims  claimLimiter
	signed  signed        // cache of the CA certificates and revocation lists that Grants returns
	signing chan struct{} // semaphore that limits concurrent CPU-intensive work in GrantCerts
}

// New returns a keyserver.
func New(m Master, now func() time.Time) *Server {
	return &Server{master: m, now: now, signing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// Call holds what the transport knows about a request.
type Call struct {
	Remote   netip.Addr
	Request  string // the request's ID
	Exporter [pki.ExporterSize]byte
	Node     cluster.NodeID // the authenticated caller; zero if the caller is unauthenticated
	Pin      cluster.Digest // hash of the caller's public identity key
	Expired  bool           // true if the caller's certificate has expired and is good only for renewal
}

// issuer decodes the cluster's CA.
func issuer(s *state.State) (*pki.CA, error) { return pki.ParseCA(s.CA.Cert, s.CA.Key) }
