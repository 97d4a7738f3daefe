package client

import (
	"context"
	"net"

	"rolekey/cluster"
)

// RouteFunc returns the options and the destination with which ssh reaches a node from this one.
type RouteFunc func(ctx context.Context, node cluster.Name) ([]string, error)

// nodeSearch finds the master when the command runs on a cluster node. It looks the master up in this
// node's verified candidate map, and logs in there with root's SSH key.
type nodeSearch struct {
	*Link
	here  *Client
	route RouteFunc
}

// NewFromNode returns a Link to the master for a command that runs on a cluster node. If this node is
// the master, the Link uses the local socket instead of SSH.
func NewFromNode(here *Client, route RouteFunc) *Link {
	n := nodeSearch{newLink(), here, route}
	n.search = n.findMaster
	return n.Link
}

func (n nodeSearch) findMaster(ctx context.Context) (net.Conn, error) {
	own, err := inspectNode(ctx, n.here)
	switch {
	case err != nil, own.IsMaster:
		// Use the local masterd if this node is the master. Do so also if noded could not be asked,
		// since masterd itself will then say whether it is the master.
		return n.dialHere(ctx)
	case own.Master == "", own.Master == own.Name:
		return nil, &waitError{}
	}
	n.cluster, n.from = own.Cluster, own.Node
	return n.dialMaster(ctx, own)
}

func (n nodeSearch) dialHere(ctx context.Context) (net.Conn, error) {
	conn, err := DialDaemon(ctx, n.here.Layout.MasterdSock())
	if err != nil {
		return nil, n.here.ExplainSilence(ctx, err)
	}
	return conn, nil
}

func (n nodeSearch) dialMaster(ctx context.Context, own greeting) (net.Conn, error) {
	route, err := n.route(ctx, own.Master)
	if err != nil {
		return nil, explainNoRoute(own, err)
	}
	_, conn, err := n.visit(ctx, login{host: string(own.Master), account: root, route: route})
	switch {
	case isTemporary(err):
		return nil, &waitError{unreached: []error{err}}
	case err == nil && conn == nil:
		// The node that was contacted is not the master at present. Retry; a new candidate map will
		// tell this node who is.
		return nil, &waitError{}
	}
	return conn, err
}

// explainNoRoute turns err into a message that explains why root on this node may not log in to the
// master. It takes the node's role only from noded, because the local masterd may still be catching up.
func explainNoRoute(own greeting, err error) error {
	why := ""
	switch code := cluster.CodeOf(err); {
	case code == cluster.CodeForbidden:
		why = "the cluster has --ssh-reach=none"
	case code == cluster.CodeNotMaster && own.isCandidate:
		why = "the cluster has --ssh-reach=master"
	case code == cluster.CodeNotMaster:
		why = "only master candidates may log in to other nodes, and only with --ssh-reach=candidates"
	case code == cluster.CodeConflict:
		why = err.Error()
	default:
		return err
	}

	return cluster.Errorf(cluster.CodeNotMaster, "--on-master cannot reach the master '%s' from this node: %s", own.Master, why).
		WithHint("run the command on the master, or on your workstation with --via %s", own.Master)
}
