package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// NewNodedClient returns a client of the local node daemon.
func (c *Client) NewNodedClient() *rpc.LocalClient {
	return rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) {
		return c.dialLocal(ctx, c.Layout.NodedSock())
	}, 0, uint32(os.Geteuid()))
}

// NewMasterdClient returns a client for the calls of masterd's socket that are not part of RAPI.
func (c *Client) NewMasterdClient() *rpc.LocalClient {
	return rpc.NewLocalClient(c.dialMasterd)
}

// dialLocal connects to a socket of this machine. It refuses if the command works over the
// remote API or from a workstation, because this machine may belong to another cluster.
func (c *Client) dialLocal(ctx context.Context, socket string) (net.Conn, error) {
	if c.mayBeOutsideCluster() {
		return nil, errNotRemote
	}
	return DialDaemon(ctx, socket)
}

// FetchNodeStatus asks noded for the state of this node. It waits while noded is starting,
// because noded does not know its role yet.
func (c *Client) FetchNodeStatus(ctx context.Context) (s rpc.LocalStatusReply, err error) {
	_ = Retry(ctx, func(bool) error {
		if s, err = c.fetchStatusOnce(ctx); err == nil && s.State == "member" && s.Role == "" && s.Problem == "" {
			return &retryableError{errSilent, SilenceLimit, false}
		}
		return nil
	})
	return s, err
}

func (c *Client) fetchStatusOnce(ctx context.Context) (rpc.LocalStatusReply, error) {
	node := c.NewNodedClient()
	defer node.Close()
	var s rpc.LocalStatusReply
	err := node.Do(ctx, http.MethodGet, rpc.LocalStatus, nil, &s)
	return s, err
}

// clocksTimeout is the timeout of CompareClocks, in case noded hangs. A working noded answers sooner,
// because its own timeout for querying other nodes is shorter.
const clocksTimeout = 3 * time.Second

// CompareClocks asks the local noded to compare the clocks of the cluster's nodes, which works without
// a master. It returns no findings if the clocks agree or noded cannot be asked.
func (c *Client) CompareClocks(ctx context.Context) finding.List {
	if c.IsRemote() {
		return nil
	}
	ctx, cancel := slack.WithTimeout(ctx, clocksTimeout)
	defer cancel()
	node := c.NewNodedClient()
	defer node.Close()
	var s rpc.LocalStatusReply
	if node.Do(ctx, http.MethodGet, rpc.LocalStatus+"?clocks=1", nil, &s) != nil {
		return nil
	}
	return clocks.SelectFindings(s.Findings).GroupByCause()
}

// isOutsideCluster asks noded whether this machine belongs to no cluster.
func (c *Client) isOutsideCluster(ctx context.Context) bool {
	s, err := c.fetchStatusOnce(ctx)
	return err == nil && IsInNoCluster(s)
}

// IsInNoCluster reports whether noded says that this machine belongs to no cluster.
func IsInNoCluster(s rpc.LocalStatusReply) bool { return s.State == "none" || s.State == "removed" }

// IsCandidate reports whether a role in noded's status is that of a master candidate.
func IsCandidate(word string) bool {
	role, err := cluster.ParseRole(word)
	return err == nil && role.Candidate()
}

// HasNoMap reports whether the disk contains no map, which means that this machine never
// was in a cluster.
func (c *Client) HasNoMap() bool {
	_, err := os.Lstat(c.Layout.CurrentMap())
	return errors.Is(err, os.ErrNotExist)
}

// CheckRelease returns an error if noded reports that this machine's state, or a map or roster that it
// has received, was written by a newer release of Rolekey. That would explain why masterd refuses
// requests or does not answer, and no other advice would help the user.
func (c *Client) CheckRelease(ctx context.Context) error {
	if c.mayBeOutsideCluster() {
		return nil
	}
	switch s, err := c.fetchStatusOnce(ctx); {
	case cluster.IsNewerData(err):
		return err
	case err == nil && s.NeedsUpgrade:
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "%s", s.Problem).WithHint(cluster.NewerDataHint)
	}
	return nil
}

// FetchOwnName returns this machine's name in the client's cluster, or "" if that is not known.
func (c *Client) FetchOwnName(ctx context.Context) cluster.Name {
	s, err := c.fetchStatusOnce(ctx)
	if err != nil || IsInNoCluster(s) {
		return ""
	}
	return s.Name
}
