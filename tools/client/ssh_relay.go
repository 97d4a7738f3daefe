package client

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
)

// RelayCommand is the name of the rolekey subcommand that runs a Relay.
const RelayCommand = "dial-stdio"

// Relay is the remote end of a Link. ssh starts it on a node, where it forwards requests from standard
// input to masterd's socket.
type Relay struct {
	Layout     paths.Layout
	Cluster    cluster.UUID   // the cluster that the caller expects; zero accepts any
	From       cluster.NodeID // the calling node, or zero if the caller is a workstation
	SessionKey string         // fingerprint of the key with which the caller logged in
	ListsHosts bool           // only report the nodes' SSH addresses and host keys
	Heartbeats io.Writer      // receives heartbeats while requests are forwarded; may be nil
}

// Serve first writes a greeting that identifies this node. If r.ListsHosts is set, it does nothing
// more.
//
// If the node is the master of the expected cluster, Serve then forwards requests from the reader to
// masterd, and masterd's responses to the writer, until either side closes. A candidate does the same
// if clock or disk problems have left the cluster without a master. In all other cases, Serve returns
// an error with the code cluster.CodeNotMaster.
//
// A read may still be pending when Serve returns, because reading standard input cannot be interrupted.
func (r Relay) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	// Write a line break before asking the daemons, which may be slow. It tells the caller that the
	// login is over, and ends any line that the shell's startup files have begun.
	if _, err := io.WriteString(out, "\n"); err != nil {
		return err
	}
	if r.ListsHosts {
		return writeGreeting(out, describeHosts(ctx, New(r.Layout)))
	}

	g, masterd := r.openMasterd(ctx)
	g.SessionKey = r.SessionKey
	err := writeGreeting(out, g)
	if masterd == nil {
		return errors.Join(err, cluster.Errorf(cluster.CodeNotMaster, "This node is not the master of the expected cluster"))
	}

	var requests task.Fanout
	if r.Heartbeats != nil {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		requests.Go(func() { sendHeartbeats(ctx, r.Heartbeats) })
	}
	requests.Go(func() { r.passRequests(in, masterd) })
	_, _ = io.Copy(out, masterd) // on error, the remote client notices the truncated response
	_ = masterd.Close()
	return err
}

// openMasterd returns the greeting that describes this node, and a connection to the local masterd. The
// connection is nil unless the greeting's IsMaster field is true, meaning that the node accepts the
// caller's requests.
func (r Relay) openMasterd(ctx context.Context) (greeting, net.Conn) {
	g, err := inspectNode(ctx, New(r.Layout))
	if err != nil {
		return greeting{Problem: err.Error()}, nil
	}
	if !g.IsMaster || (!r.Cluster.IsZero() && g.Cluster != r.Cluster) {
		g.IsMaster = false
		return g, nil
	}

	masterd, err := DialDaemon(ctx, r.Layout.MasterdSock())
	if err != nil {
		g.IsMaster = false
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

// nameCaller sets the header that identifies the origin of a request in the audit log. A call from a
// workstation is identified by the SSH key of this login.
//
// A call from another node is identified by that node's ID. Such a login uses the node's key rather
// than the person's. The calling command has already set the header for the person's key, so that
// header is left unchanged.
func (r Relay) nameCaller(h http.Header) {
	if r.From.IsZero() {
		h.Set(rpc.SessionKeyHeader, r.SessionKey)
	} else {
		h.Set(rpc.OriginHeader, r.From.String())
	}
}
