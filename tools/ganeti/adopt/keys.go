package adopt

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// Rolekey's ssh_config drop-in sets IdentityFile, which stops ssh from offering Ganeti's key by
// default. Each node is therefore configured to offer Ganeti's key explicitly. That starts before
// Rolekey's SSH keys are enabled, and ends once Ganeti's keys have been removed from authorized_keys on
// all nodes.

func (s *snapshot) listNodesNotOffering() []node {
	return s.selectNodes(func(n node) bool { return !n.facts.OffersOwnKey && !s.hasTakenOver() })
}

func (s *snapshot) describeOffer() string {
	return describeIf(len(s.listNodesNotOffering()) > 0, "Let ssh offer Ganeti's keys beside Rolekey's, until they are retired")
}

func (r *run) offerOwnKeys(ctx context.Context) error {
	if err := visitNodes(r.listNodesNotOffering(), func(n node) error { return n.machine.OfferOwnKey(ctx, true) }); err != nil {
		return err
	}
	for i := range r.nodes {
		r.nodes[i].facts.OffersOwnKey = true
	}
	return nil
}

func (s *snapshot) describeSSH() string {
	return describeIf(!s.isSSHOn(), "Let Rolekey's keys of the candidates open all nodes, with an SSH lease of 30 days")
}

// turnSSHOn sets --ssh-reach=candidates, which lets the master candidates log in to all nodes with
// Rolekey's keys. The master rejects this setting while Rolekey manages only people's access to the
// Ganeti cluster. So turnSSHOn first changes the stored mode to cluster.GanetiFull.
func (r *run) turnSSHOn(ctx context.Context) error {
	if err := r.checkCandidates(ctx); err != nil {
		return err
	}
	if err := r.Master.StoreAdoption(ctx, r.cfg, cluster.GanetiFull); err != nil {
		return err
	}
	return r.changeCluster(ctx, nil, "cluster", "modify", "--ssh-reach=candidates", sshLeaseOption)
}

func (s *snapshot) describeFlag() string {
	return describeIf(s.cfg.ModifySSHSetup, "Set Ganeti's modify_ssh_setup to false; its job queue is drained for a moment")
}

// clearFlag stops Ganeti from managing SSH keys, by setting Ganeti's modify_ssh_setup flag to false.
// Ganeti's jobs may have authorized more keys since the nodes were last inspected. So on success,
// clearFlag returns errNextPass, which makes Apply inspect the nodes again.
func (r *run) clearFlag(ctx context.Context) error {
	// Unlock first to avoid a deadlock: SetModifySSHSetup waits for Ganeti's running jobs, and
	// Rolekey's hook in those jobs waits for this lock.
	r.releaseLock()
	if err := r.Local.SetModifySSHSetup(ctx, false); err != nil {
		return fmt.Errorf("set Ganeti's modify_ssh_setup: %w", err)
	}
	return errNextPass
}

func (s *snapshot) listNodesWithOldKeys() []node {
	return s.selectNodes(func(n node) bool { return len(s.listRetiredLines(n)) > 0 })
}

func (s *snapshot) describeRetirement() string {
	return describeFor("Retire Ganeti's keys on %s", s.listNodesWithOldKeys())
}

func (r *run) retireKeys(ctx context.Context) error {
	return visitNodes(r.listNodesWithOldKeys(), func(n node) error {
		return n.machine.RetireKeys(ctx, ganeti.ListFingerprints(r.listRetiredLines(n)))
	})
}

func (s *snapshot) listOfferingNodes() []node {
	return s.selectNodes(func(n node) bool { return n.facts.OffersOwnKey || !s.hasTakenOver() })
}

func (s *snapshot) describeWithdrawal() string {
	return describeIf(len(s.listOfferingNodes()) > 0, "Let ssh offer Rolekey's keys alone")
}

func (r *run) withdrawOwnKeys(ctx context.Context) error {
	return visitNodes(r.listOfferingNodes(), func(n node) error { return n.machine.OfferOwnKey(ctx, false) })
}
