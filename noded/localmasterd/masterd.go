// Package localmasterd is noded's side of the connection with masterd on this machine,
// which may not be running: then noded destroys the files of masterd's keys itself.
package localmasterd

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

const (
	tellTime    = time.Second      // a map's acknowledgement waits no longer
	workTime    = 30 * time.Second // founding a cluster, making keys
	revivalTime = 5 * time.Minute  // it reads and writes all of the state

	maxCertificate = 64 << 10
)

// Masterd is masterd on this machine, which may not be running.
type Masterd struct {
	at     paths.Layout
	client *rpc.LocalClient

	// masterd's answer to a view may carry maps for noded. They wait here for TakeRecovery and TakeNews.
	offered atomic.Pointer[rpc.MapDelivery] // the map of a recovery that noded does not hold yet
	news    atomic.Pointer[rpc.MapPull]     // the newest maps and beacon, which a restarted noded may lack

	locked atomic.Bool // masterd waits for somebody to unlock its keys
	unsure atomic.Bool // masterd is locked or starting, so LookLocked must ask it again

	turn chan struct{} // a lock, held while a view is sent to masterd
	mu   sync.Mutex    // guards told and acts
	told told
	acts bool // masterd may hold a view in which this node is a candidate

	silent atomic.Bool // the last attempt to send a view timed out
}

// New returns masterd, whose sockets dial connects to.
func New(at paths.Layout, dial func(ctx context.Context, path string) (net.Conn, error)) *Masterd {
	there := func(ctx context.Context) (net.Conn, error) { return dial(ctx, at.MasterdSock()) }
	return &Masterd{at: at, client: rpc.NewLocalClient(there), turn: make(chan struct{}, 1)}
}

// absent reports whether an error of a call means that masterd does not run.
func absent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// Running fails, with a hint, if masterd does not answer.
func (l *Masterd) Running(ctx context.Context) error {
	ctx, cancel := slack.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := l.Keys(ctx)
	return l.explain(err)
}

func (l *Masterd) explain(err error) error {
	if err == nil || !absent(err) {
		return err
	}
	return cluster.Errorf(cluster.CodeUnavailable, "masterd does not run on this node").
		WithHint("start it, with systemctl start rolekey-masterd, and run the command again")
}

// Keys returns which of a candidate's keys masterd holds.
func (l *Masterd) Keys(ctx context.Context) (rpc.LocalKeysReply, error) {
	var reply rpc.LocalKeysReply
	err := l.client.Do(ctx, http.MethodGet, rpc.LocalKeysState, nil, &reply)
	return reply, err
}

// Bootstrap has masterd make the state of a new cluster.
func (l *Masterd) Bootstrap(ctx context.Context, r rpc.BootstrapRequest) (rpc.BootstrapReply, error) {
	return postRequest[rpc.BootstrapReply](ctx, l, workTime, rpc.LocalBootstrap, r)
}

// CreateKeys has masterd make the keys of a candidate, or install its certificate.
func (l *Masterd) CreateKeys(ctx context.Context, r rpc.LocalKeysRequest) (rpc.CandidateKeys, error) {
	return postRequest[rpc.CandidateKeys](ctx, l, workTime, rpc.LocalKeysCreate, r)
}

// Revive has masterd make the state that goes on with this node alone.
func (l *Masterd) Revive(ctx context.Context, r rpc.ReviveRequest) (rpc.ReviveReply, error) {
	return postRequest[rpc.ReviveReply](ctx, l, revivalTime, rpc.LocalRevive, r)
}

// Refound has masterd make the state of a backup go on with this node.
func (l *Masterd) Refound(ctx context.Context, r rpc.RefoundRequest) (rpc.RefoundReply, error) {
	return postRequest[rpc.RefoundReply](ctx, l, revivalTime, rpc.LocalRefound, r)
}

// TakeNews returns, once, news that this node lost when it was restarted, or nil.
func (l *Masterd) TakeNews() *rpc.MapPull { return l.news.Swap(nil) }

// TakeRecovery returns, once, the map of a recovery that this node may not know, or nil.
func (l *Masterd) TakeRecovery() *rpc.MapDelivery { return l.offered.Swap(nil) }

// Close ends the connections.
func (l *Masterd) Close() { l.client.Close() }

// postRequest sends a request to masterd, and returns its answer.
func postRequest[Reply, Request any](ctx context.Context, l *Masterd, limit time.Duration, path string, r Request) (reply Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err = l.client.Do(ctx, http.MethodPost, path, r, &reply)
	return reply, l.explain(err)
}
