package onmaster

import (
	"context"
	"net"

	"rolekey/cluster"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/daemonsocket"
)

// RouteFunc returns the options and the destination with which ssh reaches a node from this one.
type RouteFunc func(ctx context.Context, node cluster.Name) ([]string, error)

// nodeSearch finds the master from a node: by this node's verified map, with root's SSH key.
type nodeSearch struct {
	*Link
	here  *apiclient.Client
	route RouteFunc
}

// NewFromNode returns a link from this node. If it is the master, the link uses no SSH.
func NewFromNode(here *apiclient.Client, route RouteFunc) *Link {
	n := nodeSearch{newLink(), here, route}
	n.search = n.findMaster
	return n.Link
}

func (n nodeSearch) findMaster(ctx context.Context) (net.Conn, error) {
	own, err := inspectNode(ctx, n.here)
	switch {
	case err != nil, own.InOffice: // without noded, masterd itself says whether it is the master
		return n.dialHere(ctx)
	case own.Master == "", own.Master == own.Name:
		return nil, &waitError{}
	}
	n.cluster, n.from = own.Cluster, own.Node
	return n.dialMaster(ctx, own)
}

func (n nodeSearch) dialHere(ctx context.Context) (net.Conn, error) {
	conn, err := daemonsocket.Dial(ctx, n.here.Layout.MasterdSock())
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
	_, conn, err := n.visit(ctx, login{string(own.Master), root, route})
	switch {
	case isPassing(err):
		return nil, &waitError{unreached: []error{err}}
	case err == nil && conn == nil: // this node learns of the next master by its map
		return nil, &waitError{}
	}
	return conn, err
}

// explainNoRoute says why root on this node cannot log in to the master. It goes by noded alone,
// because masterd may still be catching up.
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
