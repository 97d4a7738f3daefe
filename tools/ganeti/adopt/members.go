package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

const sshLeaseOption = "--ssh-lease=30d"

func (s *snapshot) chooseName() cluster.Name {
	return cmp.Or(s.state.Info.Name, s.want.Name, s.cfg.Name)
}

func (s *snapshot) describeCreation() string {
	return describeIf(!s.hasCluster(), "Create the cluster %s on %s, with a recovery key and without a pool of candidates to fill", s.chooseName(), s.self)
}

// createCluster creates the Rolekey cluster by running "rolekey cluster init" on this machine. This also
// completes an init that was interrupted, because the arguments are the same each time.
func (r *run) createCluster(ctx context.Context) error {
	args := []string{"cluster", "init", string(r.chooseName()), "--node-name", string(r.Self), "--candidate-pool-size=1", "--ssh-reach=none"}
	args = appendAddresses(args, r.findNode(r.Self).Node)
	if r.Mode == cluster.GanetiFull {
		args = append(args, sshLeaseOption)
	}
	for _, key := range r.Recipients {
		args = append(args, "--recovery-recipient="+key)
	}

	if err := r.Local.PrepareJoin(ctx); err != nil {
		return err
	}
	if _, err := runRolekey(ctx, r.Local, nil, args...); err != nil {
		return err
	}
	return r.refreshState(ctx)
}

func (s *snapshot) listOutsiders() []node {
	return s.selectNodes(func(n node) bool { return n.Name != s.self && !n.isMember() })
}

func (s *snapshot) describeJoins() string { return describeFor("Join %s", s.listOutsiders()) }

// joinNodes joins the Ganeti nodes that are not yet members to the Rolekey cluster. It first sets the
// candidate pool size to 1, so that no node is promoted automatically when it joins.
func (r *run) joinNodes(ctx context.Context) error {
	if r.state.Info.PoolSize != 1 {
		if err := r.changeCluster(ctx, nil, "cluster", "modify", "--candidate-pool-size=1"); err != nil {
			return err
		}
	}
	if err := visitNodes(r.listOutsiders(), func(n node) error { return r.joinNode(ctx, n) }); err != nil {
		return err
	}
	return r.refreshState(ctx)
}

// joinNode runs "rolekey node add" on the master and passes the resulting join token to "rolekey noded
// join" on n. The new token replaces any token left by an interrupted run.
func (s *snapshot) joinNode(ctx context.Context, n node) error {
	if err := n.machine.PrepareJoin(ctx); err != nil {
		return err
	}
	token, err := s.runOnMaster(ctx, nil, s.listAddArgs(n.Node)...)
	if err != nil {
		return err
	}
	_, err = runRolekey(ctx, n.machine, []byte(token), appendAddresses([]string{"noded", "join", "-", "--node-name", string(n.Name)}, n.Node)...)
	return err
}

// appendAddresses appends an --address option for each address at which Ganeti logs in to node n. The
// addresses are given explicitly because Ganeti's master also holds the cluster's IP address, which
// must not be taken for an address of that node.
func appendAddresses(args []string, n ganeti.Node) []string {
	args = append(args, "--address", n.Address.String())
	if n.Secondary.IsValid() && n.Secondary != n.Address {
		args = append(args, "--address", n.Secondary.String())
	}
	return args
}

func (s *snapshot) listAddArgs(n ganeti.Node) []string {
	args := appendAddresses([]string{"node", "add", string(n.Name), "--ttl=10m", fmt.Sprintf("--node-parameters=ssh_port=%d", n.SSHPort)}, n)
	if _, admitted := s.findMember(n.Name); admitted {
		// An earlier run added the node, but was interrupted before the node had stored its identity.
		args = append(args, "--readd")
	}
	return args
}

// chooseFirstMode returns the mode to store on the master when the adoption of a Ganeti cluster begins.
// That is normally GanetiPeopleOnly, in which Rolekey gives the nodes no SSH access to each other. A
// full adoption switches to GanetiFull in a later step.
//
// If the nodes already log in to each other with Rolekey's keys, the result is the mode that the user
// requested. A full adoption then does not interrupt these logins.
func (s *snapshot) chooseFirstMode() cluster.GanetiMode {
	if s.hasCluster() && s.state.Info.Rolekey.SSHReach != cluster.ReachNone {
		return s.want.Mode
	}
	return cluster.GanetiPeopleOnly
}

// listSettings returns the "rolekey cluster modify" options that give an existing cluster the settings
// required for the adoption.
func (s *snapshot) listSettings() (options []string) {
	info := s.state.Info
	begins := s.state.Record.Mode == ""
	beginsFull := begins && s.chooseFirstMode() == cluster.GanetiFull

	for option, needed := range map[string]bool{
		"--candidate-pool-size=1": info.PoolSize != 1,
		"--failover-by=voters":    info.Rolekey.FailoverBy == cluster.FailoverByMaster,
		"--ssh-setup=yes":         !info.ModifySSHSetup,
		"--ssh-reach=none":        s.want.Mode == cluster.GanetiPeopleOnly && info.Rolekey.SSHReach != cluster.ReachNone,
		"--ssh-reach=candidates":  beginsFull && info.Rolekey.SSHReach != cluster.ReachCandidates,
		sshLeaseOption:            beginsFull && info.Rolekey.SSHLeaseSeconds != uint32(SSHLease.Seconds()),
	} {
		if needed && s.hasCluster() {
			options = append(options, option)
		}
	}

	slices.Sort(options)
	return options
}

func (s *snapshot) describeSettings() string {
	options := s.listSettings()
	return describeIf(len(options) > 0, "Change the cluster's settings: %s", strings.Join(options, " "))
}

func (r *run) changeSettings(ctx context.Context) error {
	return r.changeCluster(ctx, nil, append([]string{"cluster", "modify"}, r.listSettings()...)...)
}

func (s *snapshot) describeRecord() string {
	return describeIf(s.state.Record.Mode == "", "Record that Ganeti's cluster %s decides the roles", s.cfg.Name)
}

func (r *run) storeRecord(ctx context.Context) error {
	if err := r.Master.StoreAdoption(ctx, r.cfg, r.chooseFirstMode()); err != nil {
		return err
	}
	return r.refreshState(ctx)
}

func (s *snapshot) describeAdmin() string {
	if s.want.Admin == nil {
		return ""
	}
	_, listed := s.findPerson(s.want.Admin.Name)
	return describeIf(!listed, "Add the administrator %s", s.want.Admin.Name)
}

func (r *run) addAdmin(ctx context.Context) error {
	return r.changeCluster(ctx, r.Admin.Keys, "cluster", "admin", "add", "--ssh-key=-", "--", r.Admin.Name)
}

func (s *snapshot) listUninstalled() []node {
	return s.selectNodes(func(n node) bool { return n.facts.Installed != s.want.Mode || len(n.facts.Defects) > 0 })
}

func (s *snapshot) describeInstall() string {
	if s.want.Mode == cluster.GanetiFull {
		return describeFor("Install the hooks and the timer on %s", s.listUninstalled())
	}
	return describeFor("Install the timer on %s", s.listUninstalled())
}

func (r *run) installNodes(ctx context.Context) error {
	return visitNodes(r.listUninstalled(), func(n node) error { return n.machine.Install(ctx, r.Mode) })
}
