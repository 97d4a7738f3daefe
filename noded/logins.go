package noded

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/logins"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// loginsFile is in the node folder. It has what noded remembers about open SSH connections.
const loginsFile = "logins.json"

func (m *member) newSessions() *logins.Sessions {
	cfg := logins.Config{
		RefreshSSHD: m.refreshSSHD,
		SSHD:        m.watched,
		File:        m.file(sweepFile),
		Step:        m.step,
		Log:         m.log,
		Audit:       m.audit,
		Record:      m.file(loginsFile),
		FindOwner:   func(key string) logins.Owner { return findKeyOwner(m.view(), key) },
		Admits: func(ctx context.Context) logins.Access {
			v := m.keeper.View()
			ours, foreign := m.ssh.Admitted(ctx, v)
			return logins.Access{Ours: ours, People: m.ssh.People(v, m.trust()), Foreign: foreign}
		},
	}

	if m.cfg.Paths.Root != "" {
		cfg.Local = m.cfg.Addresses // other nodes share this machine
	}
	if host := systemd.Open(m.cfg.Paths); host != nil {
		cfg.Journal, cfg.Logind = host, host
	} else {
		cfg.NoSystemd = m.cfg.Paths.Root == ""
	}

	sessions := logins.New(cfg)
	if m.cfg.Processes != "" {
		sessions.UseProcesses(m.cfg.Processes)
	}
	return sessions
}

// refreshSSHD finds each sshd, and asks those whose configuration has changed. Reports name the errors.
func (m *member) refreshSSHD(ctx context.Context) {
	if set, err := m.sshd.Current(ctx); err == nil {
		_, _ = m.sshd.ListKeySources(ctx, set)
	}
}

// watched returns whose sessions end if a key is revoked.
func (m *member) watched(ctx context.Context) (logins.SSHD, error) {
	set, err := m.sshd.Settings(ctx)
	if err != nil {
		return logins.SSHD{}, err
	}
	port := m.id.Ports.SSH
	if n := m.self(); n != nil {
		port = n.Ports.SSH
	}
	tells, _ := m.command.Tells()
	return logins.SSHD{
		Account:        set.Account.Name,
		UID:            set.Account.UID,
		Port:           port,
		Tells:          tells,
		SeveralMethods: m.sshd.DemandsSeveralMethods(),
		Quiet:          set.IsQuiet(),
	}, nil
}

// settleSSH serves the master's question whether the SSH logins are decided that are
// under way when it asks. After that the master can withdraw keys that only those
// logins may need.
func (m *member) settleSSH(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.SSHSettleRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	wait := min(time.Duration(min(req.WaitMS, rpc.MaxSettleWait.Milliseconds()))*time.Millisecond, rpc.MaxSettleWait)
	settled, err := m.logins.Await(ctx, wait, func() (logins.Look, error) { return m.underWay(ctx, req) })
	return rpc.SSHSettleReply{Settled: settled}, err
}

// underWay returns how to look for the logins that may go by an older map than the
// master asks about: those that ssh makes here, or those that sshd receives here. It
// fails unless ssh, or sshd, reads files that follow the map, so that no more of them
// begin.
func (m *member) underWay(ctx context.Context, req rpc.SSHSettleRequest) (logins.Look, error) {
	v := m.keeper.View()
	if v.Map == nil || v.Roster == nil || req.Version.Newer(v.At()) {
		return nil, cluster.Errorf(cluster.CodeConflict, "this node holds map %s", v.At())
	}
	if req.Clients {
		set, err := m.sshd.Settings(ctx)
		if err == nil {
			err = m.ssh.Derive(ctx, v, true)
		}
		ports := portsOfSSH(v.Roster)
		return func() (map[string]bool, error) { return m.logins.Connecting(set.Account.UID, ports) }, err
	}
	if !m.upkeep.Follows(v) {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "authorized_keys does not follow map %s", v.At())
	}
	var from []netip.Prefix
	for _, c := range v.Map.Candidates {
		from = append(from, c.From...)
	}
	return func() (map[string]bool, error) { return m.logins.Undecided(ctx, from) }, nil
}

// portsOfSSH lists the ports of the nodes' sshd, and the default port.
func portsOfSSH(r *candmap.Roster) []uint16 {
	ports := []uint16{cluster.DefaultPorts.SSH}
	for _, n := range r.Nodes() {
		ports = append(ports, n.Ports.SSH)
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// findKeyOwner returns to whom the map gives the key with a fingerprint, on whichever nodes.
func findKeyOwner(v *candmap.View, fingerprint string) logins.Owner {
	if v.Map == nil {
		return logins.Owner{}
	}
	return findOwnerAmong(v.Map.ListAllPeople(), v.Map.Candidates, fingerprint)
}

// findOwnerAmong names the first of the candidates if they share the key.
func findOwnerAmong(people []candmap.Person, candidates []candmap.Candidate, fingerprint string) logins.Owner {
	matches := func(k cluster.SSHKey) bool { return sshkeys.Fingerprint(k) == fingerprint }
	for _, p := range people {
		if slices.ContainsFunc(p.SSH, matches) {
			return logins.Owner{Person: p.Name}
		}
	}
	for _, c := range candidates {
		if slices.ContainsFunc(c.SSH, matches) {
			return logins.Owner{Node: c.Name}
		}
	}
	return logins.Owner{}
}
