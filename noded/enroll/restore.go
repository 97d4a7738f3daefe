package enroll

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/readiness"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// restoring records which cluster and node a restore in progress is for. The keys in the same temporary
// directory were created for that node.
type restoring struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
}

// Restore restores a cluster from a backup, with this machine as its first node. Like Init, it has two
// commit points: masterd commits the state, and then the temporary directory is renamed to the node
// directory. A dry run changes nothing and may run concurrently with other calls.
func (i *Installer) Restore(ctx context.Context, r *rpc.RestoreRequest) (reply rpc.RecoverReply, err error) {
	if r.DryRun {
		return i.rehearseRestore(ctx, r)
	}

	if err := i.mayEnter(); err != nil {
		return reply, err
	}
	as, resumes, err := i.checkRestore(ctx, r)
	if err != nil {
		return reply, err
	}

	commits := len(r.Payload) > 0
	i.ownsRestore = !resumes || (commits && i.ownsRestore)
	if !resumes {
		err = i.beginRestore(as)
	}
	if err == nil {
		reply, err = i.restore(ctx, as, r)
	}

	if commits {
		i.cfg.Audit.Write(audit.Event{Act: audit.Restore, Caller: audit.CallerOf(ctx), Target: string(as.Name)}.Of(err))
	}

	if err == nil {
		return reply, nil
	}

	if i.ownsRestore && (!commits || isRefusal(err)) {
		err = errors.Join(err, i.discardRestore(context.WithoutCancel(ctx)))
	}
	return reply, fmt.Errorf("restore cluster %s: %w", as.Cluster, err)
}

// isRefusal reports whether err means that masterd has definitely refused to commit a restore. After
// any other error, the commit may still happen.
func isRefusal(err error) bool {
	code := cluster.CodeOf(err)
	return code == cluster.CodeConflict || code == cluster.CodeMapOlder || code == cluster.CodeBadSignature
}

// discardRestore deletes what a restore has prepared, unless it is committed.
func (i *Installer) discardRestore(ctx context.Context) error {
	onlyPrepared := atomicfile.Missing(i.cfg.Paths.RecoveryDir()) && i.mayEnter() == nil
	if !onlyPrepared || i.cfg.DestroyKeys == nil {
		return nil
	}
	if err := i.cfg.DestroyKeys(ctx); err != nil {
		return fmt.Errorf("the prepared files stay until noded leave --yes: %w", err)
	}
	return os.RemoveAll(i.restoreDir())
}

// checkRestore checks that the restore r can run on this machine, fills in r.Addresses, and returns the
// node that the machine will become.
//
// The boolean result is true if r resumes an interrupted restore. The node is then the same as in the
// interrupted restore, because the existing keys were created for that node.
func (i *Installer) checkRestore(ctx context.Context, r *rpc.RestoreRequest) (as restoring, resumes bool, err error) {
	if r.Addresses, err = i.ownAddresses(r.Addresses); err != nil {
		return as, false, err
	}
	if err := i.mustHave(ctx, r.Addresses); err != nil {
		return as, false, err
	}

	if err := i.cfg.Masterd.Running(ctx); err != nil {
		return as, false, err
	}
	if err := i.checkMachine(ctx); err != nil {
		return as, false, err
	}
	if err := i.refuseOtherInterrupted(i.restoreDir()); err != nil {
		return as, false, err
	}

	resumes, err = atomicfile.ReadJSON(filepath.Join(i.restoreDir(), requestFile), &as)
	needsOtherKeys := as.Incarnation != r.Incarnation && atomicfile.Missing(i.cfg.Paths.RecoveryDir())
	switch {
	case err != nil:
		return as, false, err
	case !resumes:
		return restoring{r.Cluster, r.Node, r.Incarnation, r.Name}, false, i.noCandidateFiles()
	case as.Cluster != r.Cluster || as.Name != r.Name || needsOtherKeys:
		err = cluster.Errorf(cluster.CodeConflict, "an interrupted restore of cluster %s, as node %s, is under way on this machine", as.Cluster, as.Name).
			WithHint("run it again with the same backup and maps to complete it, or give it up with noded leave --yes")
	}

	return as, true, err
}

// beginRestore creates the temporary directory for a restore and records the restore's parameters in
// it.
func (i *Installer) beginRestore(as restoring) error {
	if err := os.MkdirAll(i.restoreDir(), 0o700); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	return atomicfile.WriteJSON(filepath.Join(i.restoreDir(), requestFile), as)
}

// rehearseRestore performs a dry run and reports what the restore would do. If this machine is already
// in a cluster, it skips the checks of the machine and lists the membership as a reason for refusal.
func (i *Installer) rehearseRestore(ctx context.Context, r *rpc.RestoreRequest) (reply rpc.RecoverReply, err error) {
	var member *cluster.Error
	var resumes bool
	if err = i.mayEnter(); err == nil {
		_, resumes, err = i.checkRestore(ctx, r)
		if errors.Is(err, readiness.ErrStillMember) {
			member, err = readiness.ErrStillMember, nil
		}
	} else if errors.As(err, &member) && member.Code == cluster.CodeConflict {
		err = nil
	}
	if err != nil {
		return reply, err
	}

	if resumes && atomicfile.Exists(i.cfg.Paths.RecoveryDir()) {
		return rpc.RecoverReply{Cluster: r.Cluster, Node: r.Name, Restore: &rpc.RestoreReport{Interrupted: true}}, nil
	}

	req := rpc.RefoundRequest{RestoreRequest: *r, Now: i.cfg.Now().UTC()}
	if req.HostKeys, req.Ports, err = i.hostKeys(ctx, req.SSHSetup, req.NoSSHReach, sshdHint); err != nil {
		return reply, err
	}

	made, err := i.cfg.Masterd.Refound(ctx, req)
	if err != nil {
		return reply, err
	}
	if member != nil && made.Restore != nil {
		made.Restore.Refusals = append([]rpc.RestoreRefusal{{Reason: rpc.ReasonMember, Error: member}}, made.Restore.Refusals...)
	}

	reply, err = describeRestore(r, made)
	reply.Payload, reply.Hash = nil, cluster.Digest{} // withhold the dry run's map, so that nobody signs or trusts it
	return reply, err
}

const sshdHint = "install and configure sshd, or write [ssh] into noded.toml"

func describeRestore(r *rpc.RestoreRequest, made rpc.RefoundReply) (rpc.RecoverReply, error) {
	next, err := candmap.DecodeMap(made.Payload)
	if err != nil {
		return rpc.RecoverReply{}, err
	}

	return rpc.RecoverReply{
		Cluster:  r.Cluster,
		Node:     r.Name,
		From:     made.From,
		FromHash: made.FromHash,
		Version:  next.At(),
		Hash:     cluster.DigestOf(made.Payload),
		Payload:  made.Payload,
		Recovery: made.Recovery,
		Nodes:    made.Nodes,
		Revived:  made.Revived,
		Problems: []string{},
		Restore:  made.Restore,
	}, nil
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
	if reply, err = describeRestore(r, made); err != nil || made.Committed == nil {
		return reply, err
	}

	first := made.Committed.Maps[0]
	err = i.install(context.WithoutCancel(ctx), i.restoreDir(), installation{
		id:     identity.Identity{Cluster: as.Cluster, Node: as.Node, Incarnation: as.Incarnation, Name: as.Name, Addresses: req.Addresses, Ports: req.Ports},
		cas:    [][]byte{made.CA},
		server: made.Server,
		caller: made.Identity,
		gossip: made.Gossip,
		first:  first,
		older:  made.Chain,
		docs:   made.Committed.Docs,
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

// prepareRestore adds this machine's certificate requests, host keys and ports to req, and root's SSH
// public key if SSH is to be set up.
func (i *Installer) prepareRestore(ctx context.Context, req *rpc.RefoundRequest) error {
	server, caller, err := identity.Prepare(i.restoreDir())
	if err != nil {
		return err
	}
	req.ServerCSR, req.NodeCSR = server.DER, caller.DER
	req.HostKeys, req.Ports, err = i.hostKeys(ctx, req.SSHSetup, req.NoSSHReach, sshdHint)
	if err != nil || !req.SSHSetup {
		return err
	}
	key, err := i.cfg.World.RootKey(ctx, req.Node, nil)
	req.SSH = []cluster.SSHKey{key}
	return err
}
