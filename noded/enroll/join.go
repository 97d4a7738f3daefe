package enroll

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/finding"
	"rolekey/noded/identity"
	"rolekey/pki"
	"rolekey/rpc"
)

// joining records which join token a join in progress uses. The keys in the same temporary directory
// are valid only for that token.
type joining struct {
	Record  cluster.UUID `json:"record"`
	Cluster cluster.UUID `json:"cluster"`
	Name    cluster.Name `json:"name"`
}

// Join adds this machine to a cluster, using a join token. The generated keys are kept after a failure,
// so that a retry with the same token gets the same answer from the master. If the machine has already
// joined with this token, Join succeeds and the reply's Version is zero.
func (i *Installer) Join(ctx context.Context, r *rpc.JoinRequest) (rpc.JoinReply, error) {
	token, err := pki.ParseToken(r.Token)
	if err != nil {
		return rpc.JoinReply{}, err
	}

	fields := token.Fields()
	if reply, ok := i.joined(fields); ok {
		return reply, nil
	}

	if err := i.mayEnter(); err != nil {
		return rpc.JoinReply{}, err
	}
	if r.Addresses, err = i.ownAddresses(r.Addresses, fields.Candidates...); err != nil {
		return rpc.JoinReply{}, err
	}
	if err := i.checkMachine(ctx); err != nil {
		return rpc.JoinReply{}, err
	}

	if err := i.beginJoin(fields); err != nil {
		return rpc.JoinReply{}, err
	}
	return i.join(ctx, fields, r.Addresses)
}

// joined reports whether this machine has already joined with the token t. If so, it also reconstructs
// the reply to the earlier join, because the user has presumably missed that reply.
func (i *Installer) joined(t pki.TokenFields) (rpc.JoinReply, bool) {
	id, err := identity.Read(i.cfg.Paths.NodeDir())
	if err != nil || id == nil || id.Record != t.Record || id.Cluster != t.Cluster {
		return rpc.JoinReply{}, false
	}
	return rpc.JoinReply{Cluster: id.Cluster, Node: id.Node, Name: id.Name}, true
}

// beginJoin creates the temporary directory for a join, or reuses the directory of an interrupted join
// with the same token. Keys that were prepared for a different token are deleted.
func (i *Installer) beginJoin(t pki.TokenFields) error {
	if err := i.refuseOtherInterrupted(i.joinDir()); err != nil {
		return err
	}

	want := joining{Record: t.Record, Cluster: t.Cluster, Name: t.Name}
	path := filepath.Join(i.joinDir(), requestFile)
	var have joining
	if ok, err := atomicfile.ReadJSON(path, &have); err == nil && ok && have == want {
		return nil
	}

	if err := os.RemoveAll(i.joinDir()); err != nil {
		return fmt.Errorf("clear directory: %w", err)
	}
	if err := os.MkdirAll(i.joinDir(), 0o700); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}

	if err := i.cfg.Step("request"); err != nil {
		return err
	}
	return atomicfile.WriteJSON(path, want)
}

func (i *Installer) join(ctx context.Context, t pki.TokenFields, addrs []netip.Addr) (rpc.JoinReply, error) {
	reply := rpc.JoinReply{Cluster: t.Cluster, Name: t.Name}

	if err := i.cfg.Step("keys"); err != nil {
		return reply, err
	}
	a, err := i.newJoinExchange(ctx, t, addrs)
	if err != nil {
		return reply, err
	}
	defer a.client.Close()

	if err := i.cfg.Step("admit"); err != nil {
		return reply, err
	}
	w, err := a.run(ctx)
	if err != nil {
		return reply, err
	}

	in := w.installation(t, addrs, a.body.Ports)
	if err := i.install(ctx, i.joinDir(), in); err != nil {
		return reply, fmt.Errorf("install: %w", err)
	}

	if err := i.cfg.Start(ctx, News{w.newest.Envelope, w.reply.Beacon}); err != nil {
		return reply, fmt.Errorf("this node has joined, but does not serve yet: %w", err)
	}

	reply.Node = in.id.Node
	reply.Version = w.newest.At()
	reply.Replaced = w.reply.Replaced
	return reply, nil
}

// installation converts the master's verified reply into the data to install on this machine.
func (w *welcome) installation(t pki.TokenFields, addrs []netip.Addr, ports cluster.Ports) installation {
	return installation{
		id: identity.Identity{
			Cluster:     t.Cluster,
			Node:        w.reply.Node,
			Incarnation: w.self.Incarnation,
			Name:        t.Name,
			Addresses:   addrs,
			Ports:       ports,
			Record:      t.Record,
		},
		cas:     w.cas,
		server:  w.reply.Server,
		caller:  w.reply.Identity,
		gossip:  w.reply.Gossip,
		first:   w.pinned,
		chain:   w.chain,
		docs:    w.reply.Docs,
		contact: true,
	}
}

// unreachable returns the error for a join that could not reach a master at any of the given addresses.
func unreachable(tried []netip.AddrPort, reasons []string, own cluster.Ports) error {
	var at []string
	for _, a := range tried {
		at = append(at, a.String())
	}
	return cluster.Errorf(cluster.CodeUnavailable, "no master of the cluster could be reached at %s: %s", strings.Join(at, ", "), strings.Join(reasons, "; ")).
		WithHint("check the network and the firewall between this node and these addresses, and that gnt-cluster status shows a master. "+
			"Then run noded join again on this machine; the join token is still good. "+
			"Every node must open its ports for the other nodes; on this one, they are TCP %s", finding.DescribePorts(own))
}
