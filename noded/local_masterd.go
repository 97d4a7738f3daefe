package noded

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// The code in local_masterd*.go is noded's client for the masterd on the same machine. It sends masterd
// each view (the map and roster that noded has verified), and requests such as creating or destroying
// candidate keys. If the keys must be destroyed while masterd is not running, this code deletes their
// files itself.

const (
	// sendViewTimeout is the timeout for sending a map to masterd. It bounds how long masterd can delay this
	// node's acknowledgement of the map.
	sendViewTimeout = time.Second

	// requestTimeout is the timeout for requests such as bootstrapping a cluster or creating keys.
	requestTimeout = 30 * time.Second

	// recoveryTimeout is the timeout for a recovery, in which masterd reads and writes the whole cluster
	// state.
	recoveryTimeout = 5 * time.Minute

	maxCertificate = 64 << 10
)

// localMasterd is a client for the masterd on this machine, which may not be running.
type localMasterd struct {
	at     paths.Layout
	client *rpc.LocalClient

	// When noded sends masterd a view, the answer may contain maps for noded. These fields hold them
	// until TakeRecovery and TakeNews collect them.
	offered atomic.Pointer[rpc.MapDelivery] // map from a cluster recovery that noded does not have yet
	news    atomic.Pointer[rpc.MapPull]     // the newest maps and beacon, which a restarted noded may lack

	locked         atomic.Bool // true if masterd is waiting for somebody to unlock its keys
	needsLockCheck atomic.Bool // true if masterd was locked or starting, so LookLocked must query it again
	auditFails     atomic.Bool // true if masterd cannot write its audit log; LookLocked then queries it again, too

	sendLock chan struct{} // a lock, held while a view is sent to masterd
	mu       sync.Mutex    // guards told and acts
	told     told
	acts     bool // true if masterd may hold a map that lists this node as a candidate

	unresponsive atomic.Bool // true if the last attempt to send a view to masterd timed out
}

// newLocalMasterd returns a client for the masterd in the directory layout at. dial connects to the unix socket at
// the given path.
func newLocalMasterd(at paths.Layout, dial func(ctx context.Context, path string) (net.Conn, error)) *localMasterd {
	there := func(ctx context.Context) (net.Conn, error) { return dial(ctx, at.MasterdSock()) }
	return &localMasterd{at: at, client: rpc.NewLocalClient(there), sendLock: make(chan struct{}, 1)}
}

// isNotRunning reports whether err, the error of a request to masterd, means that masterd is not running.
func isNotRunning(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// Running returns nil if masterd answers a request. If masterd is not running, the error includes a
// hint on how to start it.
func (l *localMasterd) Running(ctx context.Context) error {
	ctx, cancel := slack.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := l.Keys(ctx)
	return l.explain(err)
}

func (l *localMasterd) explain(err error) error {
	if err == nil || !isNotRunning(err) {
		return err
	}
	return cluster.Errorf(cluster.CodeUnavailable, "masterd does not run on this node").
		WithHint("start it, with systemctl start rolekey-masterd, and run the command again")
}

// Keys asks masterd which of the candidate keys it holds.
func (l *localMasterd) Keys(ctx context.Context) (rpc.LocalKeysReply, error) {
	var reply rpc.LocalKeysReply
	err := l.client.Do(ctx, http.MethodGet, rpc.LocalKeysState, nil, &reply)
	return reply, err
}

// Bootstrap asks masterd to create the initial state of a new cluster.
func (l *localMasterd) Bootstrap(ctx context.Context, r rpc.BootstrapRequest) (rpc.BootstrapReply, error) {
	return postRequest[rpc.BootstrapReply](ctx, l, requestTimeout, rpc.LocalBootstrap, r)
}

// CreateKeys asks masterd to generate this node's candidate keys, or to install its candidate
// certificate.
func (l *localMasterd) CreateKeys(ctx context.Context, r rpc.LocalKeysRequest) (rpc.CandidateKeys, error) {
	return postRequest[rpc.CandidateKeys](ctx, l, requestTimeout, rpc.LocalKeysCreate, r)
}

// Revive asks masterd to recover the cluster from this node's copy of the state, so that it can
// continue without the other candidates.
func (l *localMasterd) Revive(ctx context.Context, r rpc.ReviveRequest) (rpc.ReviveReply, error) {
	return postRequest[rpc.ReviveReply](ctx, l, recoveryTimeout, rpc.LocalRevive, r)
}

// Refound asks masterd to restore the cluster state from a backup, so that the cluster continues on
// this node.
func (l *localMasterd) Refound(ctx context.Context, r rpc.RefoundRequest) (rpc.RefoundReply, error) {
	return postRequest[rpc.RefoundReply](ctx, l, recoveryTimeout, rpc.LocalRefound, r)
}

// TakeNews returns and clears the maps and the beacon that masterd has offered to noded, or returns nil
// if there are none. masterd offers them because noded may have lost them in a restart.
func (l *localMasterd) TakeNews() *rpc.MapPull { return l.news.Swap(nil) }

// TakeRecovery returns and clears the map that masterd has offered after a cluster recovery, or returns
// nil if there is none. masterd offers the recovery's map in case noded has not received it.
func (l *localMasterd) TakeRecovery() *rpc.MapDelivery { return l.offered.Swap(nil) }

// Close closes the connections to masterd.
func (l *localMasterd) Close() { l.client.Close() }

// postRequest sends a request to masterd, and returns its answer.
func postRequest[Reply, Request any](ctx context.Context, l *localMasterd, limit time.Duration, path string, r Request) (reply Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err = l.client.Do(ctx, http.MethodPost, path, r, &reply)
	return reply, l.explain(err)
}
