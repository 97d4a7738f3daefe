package onmaster

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/daemonsocket"
)

// RelayCommand is the word behind rolekey that runs a Relay.
const RelayCommand = "dial-stdio"

// Relay is the end of a connection that runs on a node.
type Relay struct {
	Layout     paths.Layout
	Cluster    cluster.UUID   // which the caller expects; zero: any
	From       cluster.NodeID // the calling node; zero: a workstation
	SessionKey string         // of the SSH session in which the relay runs
	ListsHosts bool           // the caller only wants to know how ssh reaches the nodes
}

// Serve prints the greeting. If this node is the master of the expected cluster, Serve then passes
// requests to masterd and answers back, until either side closes. Otherwise the error has the code
// cluster.CodeNotMaster. A read of in may outlast Serve: standard input cannot be interrupted.
func (r Relay) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	if r.ListsHosts {
		return writeGreeting(out, describeHosts(ctx, apiclient.New(r.Layout)))
	}
	g, masterd := r.openMasterd(ctx)
	g.SessionKey = r.SessionKey
	err := writeGreeting(out, g)
	if masterd == nil {
		return errors.Join(err, cluster.Errorf(cluster.CodeNotMaster, "This node is not the master of the expected cluster"))
	}
	var requests task.Fanout
	requests.Go(func() { r.passRequests(in, masterd) })
	_, _ = io.Copy(out, masterd) // the caller notices an incomplete answer
	_ = masterd.Close()
	return err
}

// openMasterd returns the greeting, and a connection if the greeting promises one.
func (r Relay) openMasterd(ctx context.Context) (greeting, net.Conn) {
	g, err := inspectNode(ctx, apiclient.New(r.Layout))
	if err != nil {
		return greeting{Problem: err.Error()}, nil
	}
	if !g.InOffice || (!r.Cluster.IsZero() && g.Cluster != r.Cluster) {
		g.InOffice = false
		return g, nil
	}
	masterd, err := daemonsocket.Dial(ctx, r.Layout.MasterdSock())
	if err != nil {
		g.InOffice = false
		return g, nil
	}
	return g, masterd
}

// passRequests sends each request to masterd, and closes the connection after the last.
func (r Relay) passRequests(in io.Reader, masterd net.Conn) {
	defer func() { _ = masterd.Close() }()
	for requests := bufio.NewReader(in); ; {
		q, err := http.ReadRequest(requests)
		if err != nil {
			return
		}
		r.nameCaller(q.Header)
		if q.Write(masterd) != nil {
			return
		}
	}
}

// nameCaller says who is behind a request, for the records. A node has logged in with its own
// key, so the key of the person is the one that the command has found there.
func (r Relay) nameCaller(h http.Header) {
	if r.From.IsZero() {
		h.Set(rpc.SessionKeyHeader, r.SessionKey)
	} else {
		h.Set(rpc.OriginHeader, r.From.String())
	}
}
