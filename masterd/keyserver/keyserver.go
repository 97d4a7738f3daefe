// Package keyserver admits new nodes and issues certificates to admitted ones. It decides
// from the replicated state alone, and commits every decision as one command, so that a
// new master can continue.
//
// Guarantees: only the holder of the join token can request an admission, and only
// over the connection on which it proved that. A string can be used for one key only; it
// is bound to that key by compare-and-set after all other checks. If a reply is lost, the
// node can repeat the request with the same key. The keyserver never receives a private
// key. A member gets certificates only for its own name and addresses, whatever its CSR
// contains, and can change only the host keys of its own sshd. It gets only its own grants.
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
	// Ready returns nil if this node is the master and in office. Otherwise it returns an
	// error that names the master.
	Ready() error
	// Change commits a command and publishes the resulting map.
	Change(ctx context.Context, kind string, body any, actor, request string) (state.Result, error)
	// Added queues the job that follows the admission of a node.
	Added(ctx context.Context, name cluster.Name, request string) error
	// Chain returns the maps that prove the newest map to a node that holds only the given
	// version.
	Chain(from cluster.Version) []candmap.Envelope
	// Beacon returns the newest beacon, if any.
	Beacon() (candmap.Envelope, bool)
}

// Server is the keyserver.
type Server struct {
	master  Master
	now     func() time.Time
	claims  pace
	signed  signed        // for Grants
	signing chan struct{} // limits GrantCerts
}

// New returns a keyserver.
func New(m Master, now func() time.Time) *Server {
	return &Server{master: m, now: now, signing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// Call holds what the transport knows about a request.
type Call struct {
	Remote   netip.Addr
	Request  string // its id
	Exporter [pki.ExporterSize]byte
	Node     cluster.NodeID // the authenticated caller; zero for a stranger
	Pin      cluster.Digest // of the caller's identity key
	Ended    bool           // the caller's certificate has ended; it may only renew it
}

// issuer decodes the cluster's CA.
func issuer(s *state.State) (*pki.CA, error) { return pki.ParseCA(s.CA.Cert, s.CA.Key) }
