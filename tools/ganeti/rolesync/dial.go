package rolesync

import (
	"context"
	"net/url"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
)

// Caller selects the permissions with which a Conn sends its requests to the master.
type Caller int

// The values of Caller.
const (
	AsRoot Caller = iota
	AsSync        // the limited permissions of "rolekey ganeti sync"; Run requires this value
)

// Conn is a client of Rolekey's master. It implements Cluster.
type Conn struct {
	*client.Client
	link *client.Link
}

// Dial returns a client that sends requests to whichever node is currently Rolekey's master. If that is
// another node, the requests are tunneled through Ganeti's ssh. The connection is opened by the first
// call. opts.Layout locates the daemons of this machine.
func Dial(cfg ganeti.Config, opts host.SSHOptions, as Caller) *Conn {
	here := client.New(opts.Layout)
	link := client.NewFromNode(here, func(ctx context.Context, name cluster.Name) ([]string, error) {
		node, err := locateNode(ctx, here, cfg, name)
		return host.ListSSHArgs(cfg.Name, node, opts), err
	})
	c := &Conn{client.NewTunneled(opts.Layout, link, here), link}
	c.AsGanetiSync = as == AsSync
	return c
}

// Close ends the SSH sessions.
func (c *Conn) Close() {
	c.Disconnect()
	if c.link != nil {
		c.link.Close()
	}
}

// locateNode looks up the named node, with its address and SSH port, in Ganeti's configuration. If the
// node is not there, for example because Ganeti has removed it, locateNode asks the local masterd
// instead.
func locateNode(ctx context.Context, here *client.Client, cfg ganeti.Config, name cluster.Name) (ganeti.Node, error) {
	if node, ok := findNode(cfg, name); ok {
		return node, nil
	}

	var n wire.Node
	if err := here.GetOnce(ctx, "/2/nodes/"+url.PathEscape(string(name)), &n); err != nil {
		return ganeti.Node{}, cluster.Errorf(cluster.CodeConflict,
			"its address is known neither from Ganeti's configuration nor from this node's masterd: %s", Describe(err))
	}

	node := ganeti.Node{Name: name, Address: n.PIP, SSHPort: 22}
	if port, ok := n.NDParams["ssh_port"].(float64); ok && port > 0 {
		node.SSHPort = uint16(port)
	}
	return node, nil
}
