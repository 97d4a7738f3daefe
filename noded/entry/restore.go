package entry

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/audit"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// restoring is what a restore was asked for; the keys beside it are bound to it.
type restoring struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
}

// Restore makes this machine the first node of the cluster in a backup. As with
// Init, two steps decide: masterd's commit, and here the node folder that gets its
// name.
func (i *Installer) Restore(ctx context.Context, r *rpc.RestoreRequest) (reply rpc.RecoverReply, err error) {
	if err := i.mayEnter(); err != nil {
		return reply, err
	}
	if r.Addresses, err = i.ownAddresses(r.Addresses); err != nil {
		return reply, err
	}
	if err := i.mustHave(ctx, r.Addresses); err != nil {
		return reply, err
	}
	if err := i.cfg.Masterd.Running(ctx); err != nil {
		return reply, err
	}
	if err := i.checkMachine(ctx); err != nil {
		return reply, err
	}
	as, err := i.beginRestore(r)
	if err != nil {
		return reply, err
	}
	reply, err = i.restore(ctx, as, r)
	if len(r.Payload) > 0 {
		i.cfg.Audit.Write(audit.Event{Act: audit.Restore, Caller: audit.CallerOf(ctx), Target: string(as.Name)}.Of(err))
	}
	if err != nil {
		return reply, fmt.Errorf("restore cluster %s: %w", as.Cluster, err)
	}
	return reply, nil
}

// beginRestore makes the temporary folder, or takes up the one of an interrupted
// run: its keys were made for that node.
func (i *Installer) beginRestore(r *rpc.RestoreRequest) (restoring, error) {
	if err := i.goesOn(i.restoreDir()); err != nil {
		return restoring{}, err
	}
	want := restoring{r.Cluster, r.Node, r.Incarnation, r.Name}
	path := filepath.Join(i.restoreDir(), requestFile)
	var have restoring
	ok, err := atomicfile.ReadJSON(path, &have)
	switch {
	case err != nil:
		return have, err
	case ok && (have.Cluster != want.Cluster || have.Name != want.Name):
		return have, cluster.Errorf(cluster.CodeConflict, "an interrupted restore of cluster %s, as node %s, is under way on this machine", have.Cluster, have.Name).
			WithHint("run it again to complete it, or give it up with noded leave --yes")
	case ok:
		return have, nil
	}
	if err := i.noCandidateFiles(); err != nil {
		return want, err
	}
	if err := os.MkdirAll(i.restoreDir(), 0o700); err != nil {
		return want, fmt.Errorf("make directory: %w", err)
	}
	return want, atomicfile.WriteJSON(path, want)
}

func (i *Installer) restore(ctx context.Context, as restoring, r *rpc.RestoreRequest) (reply rpc.RecoverReply, err error) {
	req := rpc.RefoundRequest{RestoreRequest: *r, Now: i.cfg.Now().UTC()}
	req.Node, req.Incarnation = as.Node, as.Incarnation
	if err := i.prepareRestore(ctx, &req); err != nil {
		return reply, err
	}
	made, err := i.cfg.Masterd.Refound(ctx, req)
	if err != nil {
		return reply, err
	}
	next, err := candmap.DecodeMap(made.Payload)
	if err != nil {
		return reply, err
	}
	reply = rpc.RecoverReply{
		Cluster: as.Cluster, Node: as.Name, From: made.From, FromHash: made.FromHash, Version: next.At(), Hash: cluster.DigestOf(made.Payload),
		Payload: made.Payload, Recovery: made.Recovery, Nodes: made.Nodes, Revived: made.Revived, Problems: []string{},
	}
	if made.Committed == nil {
		return reply, nil
	}
	first := made.Committed.Maps[0]
	err = i.install(context.WithoutCancel(ctx), i.restoreDir(), installation{
		id:  identity.Identity{Cluster: as.Cluster, Node: as.Node, Incarnation: as.Incarnation, Name: as.Name, Addresses: req.Addresses, Ports: req.Ports},
		cas: [][]byte{made.CA}, server: made.Server, caller: made.Identity, gossip: made.Gossip,
		first: first, older: made.Chain, docs: made.Committed.Docs,
	})
	if err != nil {
		return reply, err
	}
	reply.Durable = true
	if err := i.cfg.Start(ctx, News{Map: first}); err != nil {
		return reply, fmt.Errorf("the cluster is restored, but this node does not serve it yet: %w", err)
	}
	return reply, nil
}

// prepareRestore adds this machine's own keys.
func (i *Installer) prepareRestore(ctx context.Context, req *rpc.RefoundRequest) error {
	server, caller, err := identity.Prepare(i.restoreDir())
	if err != nil {
		return err
	}
	req.ServerCSR, req.NodeCSR = server.DER, caller.DER
	req.HostKeys, req.Ports, err = i.hostKeys(ctx, req.SSHSetup, req.NoSSHReach, "install and configure sshd, or write [ssh] into noded.toml")
	if err != nil || !req.SSHSetup {
		return err
	}
	key, err := i.cfg.World.RootKey(ctx, req.Node, nil)
	req.SSH = []cluster.SSHKey{key}
	return err
}
