package reach

import (
	"context"
	"net/netip"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Way returns the parameters that ssh needs to log in to a node. ref is the node's name, the first
// label of its name, an address, or its UUID. The node's address and host keys come from the verified
// roster, not from files that others can change.
func (r *Reach) Way(ctx context.Context, ref string) (w rpc.SSHWay, err error) {
	v := r.cfg.View()
	if v.Map == nil || v.Roster == nil {
		return w, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map with its roster")
	}
	if err := r.mayLogIn(v); err != nil {
		return w, err
	}

	n, err := candmap.ResolveNode(v.Roster, ref)
	if err != nil {
		return w, err
	}
	if len(n.HostKeys) == 0 {
		return w, cluster.Errorf(cluster.CodeConflict, "the roster holds no SSH host key of %s", n.Name)
	}

	set, err := r.cfg.SSHD.Settings(ctx)
	if err != nil {
		return w, err
	}

	address := n.Addresses[0]
	if a, err := netip.ParseAddr(ref); err == nil && slices.Contains(n.Addresses, a) {
		address = a
	}

	w = rpc.SSHWay{
		Name:       n.Name,
		Address:    address,
		Port:       n.Ports.SSH,
		User:       set.Account.Name,
		KnownHosts: r.cfg.Paths.RosterHosts(),
	}
	if b := sshfiles.SourcesOf(r.cfg.Addresses, v.Roster, r.cfg.Self.Node).To(w.Address); b.IsValid() {
		w.Bind = b.String()
	}

	if w.Identities, w.Agent, err = r.cfg.Keys.Identities(r.cfg.Self.Node, r.cfg.Listed()); err != nil {
		return w, err
	}
	if len(w.Identities) == 0 {
		return w, cluster.Errorf(cluster.CodeNotFound, "this node holds no SSH key of the cluster at present").
			WithHint("gnt-cluster verify tells more")
	}

	return w, r.cfg.WriteRosterHosts()
}

// mayLogIn returns an error if other nodes do not accept this node's key.
func (r *Reach) mayLogIn(v *candmap.View) error {
	switch {
	case !v.Map.ManagesSSH():
		return cluster.Errorf(cluster.CodeConflict, "the cluster does not manage SSH (ssh_setup=no): use ssh itself")
	case sshd.ForbidsReach(v):
		return cluster.Errorf(cluster.CodeForbidden, "no node has SSH access to another in this cluster (--ssh-reach=none)").
			WithHint("log in from your workstation with your own key; gnt-cluster ssh-config prints the configuration")
	case slices.ContainsFunc(sshd.Authorized(v.Map.Map), func(a sshkeys.Authorized) bool { return a.Node == r.cfg.Self.Node }):
		return nil
	}

	err := cluster.Errorf(cluster.CodeNotMaster, "this node's key opens no other node")
	if c := v.Map.Candidate(v.Map.Master); c != nil {
		err.Node = string(c.Name)
	}
	return err
}
