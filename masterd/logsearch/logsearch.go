// Package logsearch asks the nodes to search their audit logs, and merges their replies on the master.
//
// The memory that this takes depends neither on the number of callers nor on what the nodes send. One
// search runs at a time, and it has calls in flight to at most maxCalls nodes. These nodes search
// concurrently, but their replies are read one after the other into the same buffer. Until a reply is
// read, HTTP/2's flow control keeps most of it on its node.
package logsearch

import (
	"bytes"
	"context"
	"io"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

const (
	// maxCalls is the number of nodes that search at the same time.
	maxCalls = 64

	// maxChecks is the number of nodes for which Nodes.CheckNode runs at the same time. It is larger than
	// maxCalls, so that the timeouts of many dead nodes run concurrently.
	maxChecks = 1024

	// patience is how long a search waits for the previous one.
	patience = 30 * time.Second

	// replyTime is how long a node may take to send a reply that it has begun. The other nodes' replies
	// wait meanwhile.
	replyTime = time.Minute
)

// Nodes makes the master's calls to the nodes' noded.
type Nodes interface {
	// CheckNode returns an error if the node is too old, or if it did not answer the master's last call and
	// still does not answer.
	CheckNode(ctx context.Context, node cluster.NodeID) error

	// CallApart makes one call over a connection of its own, and passes the body of the reply to read.
	CallApart(ctx context.Context, node cluster.NodeID, m rpc.Method, request any, read rpc.ReplyReader) error
}

// Searcher runs the searches of one masterd.
type Searcher struct {
	searchLock chan struct{} // semaphore held from the start of a search until its answer has been sent
}

// New returns a Searcher.
func New() *Searcher { return &Searcher{searchLock: make(chan struct{}, 1)} }

// round is one call that is made to many nodes.
type round struct {
	via     Nodes
	method  rpc.Method
	request any

	// accept processes the reply of one node. Its calls do not overlap, and reply is valid only until the
	// call returns.
	accept func(n *state.Node, reply []byte) error

	buffer chan *bytes.Buffer // holds the only buffer for replies while no reply is being read
}

// askAll waits until no other search runs, and then makes the call of r to all given nodes. It returns
// findings about the nodes whose reply was not accepted.
//
// The next search starts only when ctx is done. ctx belongs to the HTTP request, and the answer stays in
// memory until the client has read it.
func (s *Searcher) askAll(ctx context.Context, r *round, nodes []*state.Node) (finding.List, error) {
	select {
	case s.searchLock <- struct{}{}:
		release := func() { <-s.searchLock }
		defer func() { context.AfterFunc(ctx, release) }()
	case <-time.After(patience):
		return nil, errBusy
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	r.buffer = make(chan *bytes.Buffer, 1)
	r.buffer <- new(bytes.Buffer)
	calls := make(chan struct{}, maxCalls)
	failures := task.Map(nodes, maxChecks, func(n *state.Node) finding.List {
		err := r.via.CheckNode(ctx, n.UUID)
		if err == nil {
			calls <- struct{}{}
			defer func() { <-calls }()
			err = r.askNode(ctx, n)
		}
		if err != nil {
			return finding.List{describeFailure(n, err)}
		}
		return nil
	})

	return slices.Concat(failures...).GroupByCause(), ctx.Err()
}

var errBusy = cluster.Errorf(cluster.CodeBusy, "the master is running another search of the audit logs").
	WithHint("try again when that search has ended")

// askNode makes the call to one node, and passes its reply to r.accept.
func (r *round) askNode(ctx context.Context, n *state.Node) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	return r.via.CallApart(ctx, n.UUID, r.method, r.request, func(body io.Reader) error {
		buffer := <-r.buffer
		defer func() { r.buffer <- buffer }()
		timer := time.AfterFunc(slack.Add(replyTime), func() { cancel(context.DeadlineExceeded) })
		defer timer.Stop()

		// Allocate the largest size at once, because growing would take twice as much.
		buffer.Reset()
		buffer.Grow(int(r.method.MaxReply) + bytes.MinRead)
		if _, err := buffer.ReadFrom(body); err != nil {
			return err
		}
		return r.accept(n, buffer.Bytes())
	})
}
