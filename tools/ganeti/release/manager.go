package release

import (
	"cmp"
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// chooseManager decides who will manage root's SSH keys after the adoption ends: Ganeti or the site's
// administrators. why explains the choice to the user.
func (r *run) chooseManager() (_ ganeti.KeyManager, why string) {
	recorded := ganeti.FindRecord(r.cfg, r.facts).KeysBy
	switch {
	case r.KeysBy != "":
		return r.KeysBy, "as --keys-by says"
	case r.cfg.ModifySSHSetup:
		return ganeti.ManagedByGaneti, "because its modify_ssh_setup is true"
	case recorded != "":
		return recorded, "as the record of the adoption says"
	case len(ganeti.FindSharedKey(r.cfg, r.facts)) > 0:
		return ganeti.ManagedBySite, "because nodes share root's key, and the adoption has left no record; --keys-by=ganeti chooses otherwise"
	}
	return ganeti.ManagedByGaneti, "because the adoption has left no record; if the cluster was made with --no-ssh-init, give --keys-by=site"
}

func (r *run) returnsToSite() bool {
	manager, _ := r.chooseManager()
	return manager == ganeti.ManagedBySite
}

func (r *run) printManager() {
	manager, why := r.chooseManager()
	r.Print("Root's keys return to %s, %s", map[ganeti.KeyManager]string{ganeti.ManagedByGaneti: "Ganeti", ganeti.ManagedBySite: "the site"}[manager], why)
}

// storeManager saves who will manage root's SSH keys, so that a later run of the command makes the same
// choice. It writes the result of chooseManager to the ganeti.Record on each reachable node. It does
// nothing if the stored Record already implies that choice.
func (r *run) storeManager(ctx context.Context) error {
	manager, _ := r.chooseManager()
	record := ganeti.FindRecord(r.cfg, r.facts).MakeSuccessor(r.cfg, time.Now())
	if manager == cmp.Or(record.KeysBy, ganeti.ManagedByGaneti) {
		return nil
	}
	record.KeysBy = manager
	return r.changeNodes(ctx, r.listReached(), func(_ ganeti.Node, m ganeti.Machine) error { return m.StoreRecord(ctx, record) })
}

func (r *run) checkFlagIsOff() error {
	if !r.cfg.ModifySSHSetup {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict,
		"Ganeti manages its keys at present (modify_ssh_setup is true), so they cannot return to the site").
		WithHint("leave --keys-by out")
}

// checkGanetiKeys returns an error if Ganeti would be unable to manage root's SSH keys: several nodes
// share one key, or new DSA keys would be needed. It runs before anything is changed.
func (r *run) checkGanetiKeys() error {
	if sharing := ganeti.FindSharedKey(r.cfg, r.facts); len(sharing) > 0 && r.facts[sharing[0]].HasGanetiKey(r.cfg) {
		return refuseSharedKey(sharing)
	}
	lacksKey := func(n ganeti.Node) bool { return !r.facts[n.Name].HasGanetiKey(r.cfg) }
	if r.cfg.SSHKeyType == "dsa" && slices.ContainsFunc(r.listReached(), lacksKey) {
		return cluster.Errorf(cluster.CodeConflict, "Ganeti's ssh_key_type is dsa, and not all nodes have such a key. OpenSSH has dropped that type").
			WithHint("to return to the keys that the nodes had before the adoption: rolekey ganeti release --keys-by=site")
	}
	return nil
}

func refuseSharedKey(nodes []cluster.Name) error {
	return cluster.Errorf(cluster.CodeConflict,
		"%s share root's key, so Ganeti cannot manage it: the demotion of one would lock out all", ganeti.JoinFirst(nodes)).
		WithHint("if the site distributes that key, give --keys-by=site; " +
			"otherwise move the key pair out of /root/.ssh on these nodes, and the next run makes new ones")
}
