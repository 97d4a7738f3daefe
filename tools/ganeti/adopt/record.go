package adopt

import (
	"context"
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// beginsTakeover reports whether this command is just starting to take over root's SSH keys (a full
// adoption). The result is false if an earlier attempt may already have changed a key or Ganeti's
// modify_ssh_setup flag.
//
// If the result is true, that flag still shows who manages root's keys. Any ganeti.Record on a node is
// then a leftover from an earlier attempt.
func (s *snapshot) beginsTakeover() bool {
	return s.want.Mode == cluster.GanetiFull && !s.isFull() && !s.isProved()
}

// planRecord returns the ganeti.Record that every node should store. The record states who managed
// root's SSH keys before Rolekey.
//
// Rolekey 0.3.0 stored no such records. If that release has already taken over the keys, the previous
// manager is unknown, and the result may be the zero Record.
func (s *snapshot) planRecord() ganeti.Record {
	stored := ganeti.FindRecord(s.cfg, s.indexFacts())
	next := stored.MakeSuccessor(s.cfg, time.Now())
	switch {
	case s.cfg.ModifySSHSetup:
		next.KeysBy = ganeti.ManagedByGaneti
	case !s.isProved() && (s.beginsTakeover() || !stored.IsStored()):
		next.KeysBy = ganeti.ManagedBySite
	}
	if next.KeysBy == stored.KeysBy {
		return stored
	}
	return next
}

func (s *snapshot) listUnrecorded(record ganeti.Record) []node {
	return s.selectNodes(func(n node) bool { return record.IsStored() && !n.facts.Record.Changed.Equal(record.Changed) })
}

func (s *snapshot) describeNodeRecords() string {
	record := s.planRecord()
	what := map[ganeti.KeyManager]string{
		ganeti.ManagedByGaneti: "that Ganeti manages root's keys (modify_ssh_setup is true)",
		ganeti.ManagedBySite:   "that the site manages root's keys (modify_ssh_setup is false)",
		"":                     "what the adoption has found",
	}[record.KeysBy]
	return describeIf(len(s.listUnrecorded(record)) > 0, "Record on each node, for a release, %s", what)
}

// storeNodeRecords stores the ganeti.Record, which states who managed root's SSH keys before Rolekey.
// Nodes with an up-to-date copy are skipped.
//
// A node may still have saved authorized_keys lines from an earlier adoption. A new adoption first
// archives these lines, so that "rolekey ganeti release" will not restore them.
func (r *run) storeNodeRecords(ctx context.Context) error {
	record := r.planRecord()
	return visitNodes(r.listUnrecorded(record), func(n node) error {
		if r.beginsTakeover() && len(n.facts.Retired) > 0 {
			if err := n.machine.ClearRecord(ctx); err != nil {
				return err
			}
		}
		return n.machine.StoreRecord(ctx, record)
	})
}

// checkReleasable returns the problems that would keep "rolekey ganeti release" from handing the
// management of SSH keys back to Ganeti.
//
// The check is skipped if the operators distribute root's keys with their own tools. In that case,
// takeSnapshot has tested the logins with the operators' keys instead.
func (s *snapshot) checkReleasable() []Problem {
	const renew = "/usr/sbin/gnt-cluster renew-crypto --new-ssh-keys"
	if !s.beginsTakeover() || !s.cfg.ModifySSHSetup {
		return nil
	}

	var l problemList
	l.addIf(s.cfg.SSHKeyType == "dsa", "Ganeti's ssh_key_type is dsa. OpenSSH has dropped that type, so a release could not make Ganeti's keys",
		"change the type first: "+renew+" --ssh-key-type=rsa --ssh-key-bits=3072")

	sharing := ganeti.FindSharedKey(s.cfg, s.indexFacts())
	l.addIf(len(sharing) > 0,
		fmt.Sprintf("Ganeti manages root's keys, but %s have the same one, so a release could not give the keys back",
			ganeti.JoinFirst(sharing)),
		"give each node its own key first: "+renew)
	return l.problems
}
