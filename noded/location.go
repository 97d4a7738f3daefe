package noded

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/access"
	"rolekey/noded/enroll"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// instanceTimeout is the timeout for querying a noded for its instance ID.
const instanceTimeout = time.Second

// hasAddress reports whether this machine has any of the addresses in list. It returns true if that
// cannot be determined.
func (m *machine) hasAddress(list ...netip.Addr) bool {
	if m.cfg.simulated {
		return true
	}
	own, err := m.cfg.listMachineAddresses()
	return err != nil || slices.ContainsFunc(list, func(a netip.Addr) bool { return a.IsLoopback() || slices.Contains(own, a) })
}

// listHints returns the extra addresses at which the local masterd should look for nodes. On a
// candidate behind NAT, they include a local address for this node, because many routers do not let a
// machine reach itself through its public address.
func (m *member) listHints() map[cluster.NodeID][]netip.Addr {
	hints := map[cluster.NodeID][]netip.Addr{}
	if n := m.self(); n != nil && m.candidate(m.view()) && !m.hasAddress(n.Addresses...) {
		hints[n.UUID] = []netip.Addr{cmp.Or(m.cfg.bindAddress(), netip.MustParseAddr("127.0.0.1"))}
	}
	maps.Copy(hints, m.feed.Hints().All())
	return hints
}

// callIfUnreached lets the master detect that this machine is a clone of a node. A machine may be a
// clone if it lacks the node's addresses and has had no recent call from a candidate. In that case,
// callIfUnreached calls a candidate once per lease period, and the candidate records the caller.
//
// Without these calls, a clone would contact a candidate only after a map change, because gossip alone
// keeps the clone's map fresh.
func (m *member) callIfUnreached(ctx context.Context) error {
	for !m.cfg.simulated {
		if err := task.Pause(ctx, cmp.Or(m.readLease(), time.Minute), nil); err != nil {
			return err
		}
		_, lately := m.callers.findReached(m.readLease())
		if n, others := m.self(), m.feed.Sources(); !lately && n != nil && len(others) > 0 && !m.hasAddress(n.Addresses...) {
			_, _ = m.askInstance(ctx, others[0]) // the reply is irrelevant: the peer records who called
		}
	}
	return nil
}

func (m *member) askInstance(ctx context.Context, node cluster.NodeID) (cluster.UUID, error) {
	ctx, cancel := slack.WithTimeout(ctx, instanceTimeout)
	defer cancel()
	var reply rpc.VersionReply
	err := m.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodVersion, "", nil, &reply)
	return reply.Instance, err
}

// compareWithRoster returns warnings for "noded check" if this machine's address or SSH port differs
// from its entry in the roster.
func (m *member) compareWithRoster(ctx context.Context) finding.List {
	list := m.guessMove(ctx)
	if ports, _ := m.inspectSSHPorts(ctx); len(ports) > 0 {
		list = append(list, finding.Finding{
			Code:     "ssh-port",
			Severity: finding.Warning,
			Advisory: true,
			Text:     fmt.Sprintf("sshd listens at port %d, and the cluster lists another one", ports[0]),
			Remedies: []finding.Remedy{
				finding.RunInCluster(fmt.Sprintf("gnt-node modify --node-parameters ssh_port=%d %s", ports[0], m.name())).
					WithCondition("unless a router forwards that port, on the master"),
			},
		})
	}
	return list
}

// guessMove returns a warning if this machine lacks the addresses in its roster entry and seems to have
// moved or to be a clone of the node. The warning is advisory, so it does not affect a command's exit
// code.
func (m *member) guessMove(ctx context.Context) finding.List {
	n := m.self()
	if n == nil || m.hasAddress(n.Addresses...) {
		return nil
	}
	if local, lately := m.callers.findReached(m.readLease()); (lately || m.isMaster()) && m.hasAddress(local) {
		// The node is reachable although it lacks the listed address, so it is behind NAT.
		return nil
	}

	other, err := m.askInstance(ctx, n.UUID)
	leave := finding.RunOnNode("", "noded leave --yes").WithCondition("if it is a copy (this deletes its keys and maps)")
	if m.candidate(m.view()) {
		leave = finding.RunOnNode("", "noded leave --yes-do-it").
			WithCondition("only if it is a copy, and the original runs (this deletes its keys and its copy of the state)")
	}

	f := finding.Finding{Severity: finding.Warning, Advisory: true}
	switch {
	case err != nil:
		f.Code = "moved"
		f.Text = fmt.Sprintf("this machine has probably moved: "+
			"it lacks the node's address %s, and the master has not reached it lately", n.Addresses[0])
		f.Remedies = []finding.Remedy{finding.GiveAdvice(fmt.Sprintf("forward TCP port %d", n.Ports.Noded)).WithCondition("if it is behind NAT"), leave}
		if now := m.guessAddress(); now.IsValid() {
			command, condition := "gnt-node modify --address "+now.String()+" "+string(n.Name), "if it has moved and is the original, on the master"
			move := finding.RunInCluster(command).WithCondition(condition)
			f.Remedies = slices.Insert(f.Remedies, 0, move)
		}
	case other == m.instance.id:
		return nil
	default:
		f.Code = "copy"
		f.Text = fmt.Sprintf("this machine is probably a copy of %s: another noded answers with the same keys at %s", n.Name, n.Addresses[0])
		f.Remedies = []finding.Remedy{leave}
	}

	return finding.List{f}
}

// inspectSSHPorts compares sshd's listeners with this node's SSH port in the roster. If no sshd listens
// at that port, others has the ports at which one does. isStopped is true if the sshd that noded manages
// certainly does not listen.
func (m *member) inspectSSHPorts(ctx context.Context) (others []uint16, isStopped bool) {
	set, err := m.sshd.Settings(ctx)
	n := m.self()
	if err != nil || n == nil || m.cfg.simulated || !sshd.Managed(m.view()) {
		return nil, false
	}

	endpoints, _ := access.ListEndpointsNear(ctx, m.sshd, set, n.Ports.SSH) // reportAccess reports this error
	for _, e := range endpoints {
		if e.Address.Port() == n.Ports.SSH {
			return nil, false
		}
		if e.Address.IsValid() {
			others = append(others, e.Address.Port())
		}
	}

	machine := m.describeMachine()
	isStopped, _ = machine.IsSSHDStopped(ctx, m.sshd, set, n.Ports.SSH) // after an error, verify says that it could not test this sshd
	return others, isStopped
}

// servePeers handles "noded peers", with which the local administrator supplies addresses of other
// nodes.
func (d *Daemon) servePeers(_ context.Context, r *rpc.PeersRequest) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	for _, p := range r.Peers {
		if err := enroll.CheckAddresses(p.Addresses); err != nil {
			return nil, err
		}
	}
	return m.feed.TakeHints(r)
}

// followSelf copies changes of this node's name and addresses from the roster to the identity file, in
// case the roster is lost. It also prunes obsolete address hints. It logs a warning unless noded
// listens on at least one of the node's addresses in the roster. It runs until ctx ends.
func (m *member) followSelf(ctx context.Context) error {
	id := m.id
	told := ""
	for {
		news := m.news.Wait()

		var err error
		if next := id; next.Follow(m.keeper.View()) {
			if err = next.Write(m.cfg.Paths.NodeDir()); err != nil {
				m.log.Warn("identity is not written; it only matters if the roster is lost", zap.Error(err))
			} else {
				id = next
				m.log.Info("this node is called otherwise, or is somewhere else",
					zap.String("name", string(id.Name)), zap.Stringers("addresses", id.Addresses))
			}
		}

		if err := m.feed.Hints().Prune(m.keeper.View().Roster); err != nil {
			m.log.Warn("hints that are of no use any more stay", zap.Error(err))
		}

		if text := m.describeAddressMismatch(); text != told {
			told = text
			if text != "" {
				m.log.Warn(text)
			}
		}

		m.entryProgress.Finish(news, err)
		select {
		case <-news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// describeAddressMismatch returns a human-readable warning if noded listens on none of the addresses that the roster
// lists for this node. Otherwise it returns "".
func (m *member) describeAddressMismatch() string {
	n := m.self()
	if n == nil || len(m.cfg.Addresses) == 0 {
		return ""
	}

	for _, a := range n.Addresses {
		if slices.Contains(m.cfg.Addresses, a) {
			return ""
		}
	}

	return fmt.Sprintf("this node listens at %v alone, and the cluster looks for it at %v: "+
		"correct addresses in noded.toml and restart noded; or, "+
		"if this machine has moved and is no copy of the node, run gnt-node modify --address on the master",
		m.cfg.Addresses, n.Addresses)
}
