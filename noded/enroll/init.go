package enroll

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/internal/atomicfile"
	"rolekey/noded/identity"
	"rolekey/pki"
	"rolekey/rpc"
)

// initRecord records the parameters and new IDs of a "gnt-cluster init". It is saved first, so that
// rerunning an interrupted init continues with the same cluster.
type initRecord struct {
	Cluster cluster.UUID    `json:"cluster"`
	Node    cluster.NodeID  `json:"node"`
	Init    rpc.InitRequest `json:"init"`
}

// Init bootstraps a new cluster with this machine as its only node. It has two commit points: masterd
// writes its first snapshot, and then the temporary directory is renamed to the node directory.
// Everything before them is only preparation.
func (i *Installer) Init(ctx context.Context, r *rpc.InitRequest) (reply rpc.InitReply, err error) {
	if err := i.mayEnter(); err != nil {
		return reply, err
	}
	if err := i.completeInit(r); err != nil {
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

	f, completed, err := i.beginInit(ctx, *r)
	if err != nil {
		return reply, err
	}

	made, first, err := i.bootstrapCluster(ctx, f, r)
	if err != nil {
		return reply, fmt.Errorf("create cluster %s: %w", f.Init.Cluster, err)
	}
	made.Completed = completed

	if err := i.cfg.Start(ctx, News{Map: first}); err != nil {
		return reply, fmt.Errorf("the cluster is created, but this node does not serve it yet: %w", err)
	}
	return made, nil
}

// completeInit fills in the defaults of r and validates it.
func (i *Installer) completeInit(r *rpc.InitRequest) error {
	for _, n := range []cluster.Name{r.Cluster, r.Node} {
		if _, err := cluster.ParseName(string(n)); err != nil {
			return badRequest("%v", err)
		}
	}

	var err error
	if r.Addresses, err = i.ownAddresses(r.Addresses); err != nil {
		return err
	}

	if a := r.MasterAddress; a != nil {
		if err := a.Check(); err != nil {
			return badRequest("%v", err)
		}
		if slices.Contains(r.Addresses, a.Address.Addr()) {
			return badRequest("the cluster address %s is this node's own; it moves with the master role, so it must be one that no node has", a.Address.Addr())
		}
	}

	if err := r.SSHSettings().Check(); err != nil {
		return badRequest("%v", err)
	}
	if err := completeSettings(r); err != nil {
		return badRequest("%v", err)
	}
	return checkRecovery(r)
}

// completeSettings fills in the defaults of the settings that masterd expects to find in r, and checks
// that each setting is within its range.
func completeSettings(r *rpc.InitRequest) error {
	for _, s := range settings.ListIn(settings.InInit) {
		if v, _ := settings.Read(s, r); v == (settings.Value{}) && s.Level == 1 {
			settings.Write(s, r, s.Default)
		}
		if err := s.Check(settings.ReadOrDefault(s, r)); err != nil {
			return err
		}
	}
	return nil
}

// checkRecovery checks that r makes an explicit choice about the recovery key. r must either list valid
// public keys to encrypt the recovery key to, or set NoRecoveryKey. There is no default, because a
// cluster that loses the majority of its voters can be recovered only with the recovery key.
func checkRecovery(r *rpc.InitRequest) error {
	switch {
	case r.NoRecoveryKey && len(r.RecoveryRecipient) > 0:
		return badRequest("--recovery-recipient and --no-recovery-key exclude one another")
	case r.NoRecoveryKey:
		return nil
	case len(r.RecoveryRecipient) == 0:
		return cluster.Errorf(cluster.CodeBadFormat, "who shall be able to recover the cluster is not said").
			WithHint("give --recovery-recipient with an age or ssh public key, or --no-recovery-key")
	}

	if err := pki.CheckRecipients(r.RecoveryRecipient); err != nil {
		return badRequest("--recovery-recipient: %v", err)
	}
	return nil
}

// initLine reconstructs the "gnt-cluster init" command line for r, with only the flags for the node's
// name, its addresses and the recovery key.
func initLine(r rpc.InitRequest) string {
	line := fmt.Sprintf("gnt-cluster init %s --node-name %s", r.Cluster, r.Node)
	for _, a := range r.Addresses {
		line += " --address " + a.String()
	}
	for _, key := range r.RecoveryRecipient {
		line += " --recovery-recipient '" + key + "'"
	}
	if len(r.RecoveryRecipient) == 0 {
		line += " --no-recovery-key"
	}
	return line
}

// beginInit creates the temporary directory for an init and saves r there. If an interrupted init has
// left that directory behind, beginInit instead returns the parameters of the interrupted init, and the
// boolean result is true.
func (i *Installer) beginInit(ctx context.Context, r rpc.InitRequest) (f initRecord, completed bool, err error) {
	if err := i.refuseOtherInterrupted(i.initDir()); err != nil {
		return f, false, err
	}

	path := filepath.Join(i.initDir(), requestFile)
	if ok, err := atomicfile.ReadJSON(path, &f); err != nil || ok {
		// Refuse different recovery recipients, because resuming the interrupted init would silently
		// ignore them.
		otherKeys := len(r.RecoveryRecipient) > 0 && !slices.Equal(f.Init.RecoveryRecipient, r.RecoveryRecipient)
		if err == nil && (f.Init.Cluster != r.Cluster || f.Init.Node != r.Node || otherKeys) {
			err = cluster.Errorf(cluster.CodeConflict, "an interrupted init of cluster %s with node %s is under way on this node", f.Init.Cluster, f.Init.Node).
				WithHint("run it again to complete it: %s; or give it up with noded leave --yes", initLine(f.Init))
		}
		return f, ok, err
	}

	if err := i.noCandidateFiles(); err != nil {
		return f, false, err
	}

	if i.cfg.CheckInit != nil {
		if err := i.cfg.CheckInit(ctx, &r); err != nil {
			return f, false, err
		}
	}

	f = initRecord{Cluster: cluster.NewUUID(), Node: cluster.NewUUID(), Init: r}
	if err := os.MkdirAll(i.initDir(), 0o700); err != nil {
		return f, false, fmt.Errorf("make directory: %w", err)
	}

	if err := i.cfg.Step("request"); err != nil {
		return f, false, err
	}
	return f, false, atomicfile.WriteJSON(path, f)
}

// bootstrapCluster bootstraps the cluster. It creates the node's keys and the recovery key, asks masterd to create
// the initial state, and installs the certificates and the first map that masterd returns.
func (i *Installer) bootstrapCluster(ctx context.Context, f initRecord, r *rpc.InitRequest) (reply rpc.InitReply, first candmap.Envelope, err error) {
	reply = rpc.InitReply{Cluster: f.Cluster, Node: f.Node}

	if err := i.cfg.Step("keys"); err != nil {
		return reply, first, err
	}
	boot, err := i.bootstrapRequest(ctx, f)
	if err != nil {
		return reply, first, err
	}

	if err := i.cfg.Step("recovery"); err != nil {
		return reply, first, err
	}
	if boot.Recovery, reply.RecoveryFile, err = i.recovery(f, r.RecoveryRecipient); err != nil {
		return reply, first, err
	}

	if err := i.cfg.Step("bootstrap"); err != nil {
		return reply, first, err
	}
	made, err := i.cfg.Masterd.Bootstrap(ctx, boot)
	if err != nil {
		return reply, first, err
	}

	verified, err := candmap.Genesis(made.Map, made.Map.Hash())
	if err != nil {
		return reply, first, err
	}
	reply.Version, reply.Hash = verified.At(), verified.Hash

	return reply, made.Map, i.install(ctx, i.initDir(), installation{
		id:     identity.Identity{Cluster: f.Cluster, Node: f.Node, Incarnation: 1, Name: f.Init.Node, Addresses: f.Init.Addresses, Ports: boot.Ports},
		cas:    [][]byte{made.CA},
		server: made.Server,
		caller: made.Identity,
		gossip: made.Gossip,
		first:  made.Map,
		docs:   made.Docs,
	})
}

func (i *Installer) bootstrapRequest(ctx context.Context, f initRecord) (rpc.BootstrapRequest, error) {
	boot := rpc.BootstrapRequest{Cluster: f.Cluster, Node: f.Node, Init: f.Init, Now: i.cfg.Now().UTC()}
	server, caller, err := identity.Prepare(i.initDir())
	if err != nil {
		return boot, err
	}
	boot.Server, boot.Identity = server.DER, caller.DER

	boot.HostKeys, boot.Ports, err = i.hostKeys(ctx, f.Init.SSHSetup, f.Init.SSHReach == cluster.ReachNone,
		"install and configure sshd, write [ssh] into noded.toml, or give --no-ssh-setup")
	if err != nil || !f.Init.SSHSetup {
		return boot, err
	}

	key, err := i.cfg.World.RootKey(ctx, f.Node, &f.Init)
	boot.SSH = []cluster.SSHKey{key}
	return boot, err
}

// recoveryPublicFile is the file in init's temporary directory that holds the public recovery key. It is
// written once the private key is safely stored.
const recoveryPublicFile = "recovery.json"

// recoveryFile is where the encrypted recovery key of a cluster is stored.
func (i *Installer) recoveryFile(id cluster.UUID) string {
	return filepath.Join(i.cfg.Paths.StateDir(), "recovery-"+id.String()+".age")
}

// recovery creates the cluster's recovery key. It returns the public key and the path of the file with
// the encrypted private key. The file is read back first, so that nothing depends on a key that was not
// stored. If an interrupted init has already created a key, that key is returned instead.
func (i *Installer) recovery(f initRecord, recipients []string) (candmap.Recovery, string, error) {
	if f.Init.NoRecoveryKey {
		return candmap.Recovery{Keys: []candmap.SigningKey{}}, "", nil
	}

	path := i.recoveryFile(f.Cluster)
	note := filepath.Join(i.initDir(), recoveryPublicFile)
	var kept candmap.Recovery
	if ok, err := atomicfile.ReadJSON(note, &kept); err != nil || ok {
		return kept, path, err
	}

	if len(recipients) == 0 {
		recipients = f.Init.RecoveryRecipient
	}
	made, err := pki.NewRecovery(f.Cluster, recipients)
	if err != nil {
		return kept, "", badRequest("%v", err)
	}

	if err := atomicfile.Write(path, made.Ciphertext, atomicfile.Durable(0o600)); err != nil {
		return kept, "", fmt.Errorf("store recovery key: %w", err)
	}

	stored, err := atomicfile.ReadSmall(path)
	if err != nil || !bytes.Equal(stored, made.Ciphertext) {
		return kept, "", fmt.Errorf("store recovery key: it does not read back as written: %w", err)
	}

	kept = candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(made.Public)}}
	return kept, path, atomicfile.WriteJSON(note, kept)
}
