package noded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/internal/safetext"
	"rolekey/noded/check"
	"rolekey/noded/identity"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkTime is the timeout for checking this machine's setup, which involves running other programs.
const checkTime = time.Minute

// detachCheck returns a context that ignores the cancellation of ctx and times out after checkTime. A
// check of the machine may query sshd's configuration, and the rest of noded uses the result too. So
// the query must continue even if the client disconnects.
func detachCheck(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), checkTime)
}

// serveCheck handles "noded check", which tests whether this machine is set up to work as a node.
func (d *Daemon) serveCheck(ctx context.Context, r *rpc.CheckRequest) (any, error) {
	ctx, cancel := detachCheck(ctx)
	defer cancel()
	spec, err := cluster.ParseSSHKeySpec(cmp.Or(r.SSHKeyType, cluster.DefaultSSHKey.Type), 0)
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	if m := d.runningMember(); m != nil && m.view().Map != nil {
		reply := check.Run(ctx, m.describeNode(ctx, m.view()))
		if sshd.Managed(m.view()) {
			m.addInventory(ctx, &reply)
		}
		check.AddStartFiles(&reply, m.checkStartFiles(ctx), m.view().Map.Map, m.id.Node, m.name())
		m.addClockFindings(ctx, &reply)
		m.addMasterdDamage(ctx, &reply)
		reply.Report = append(reply.Report, m.compareWithRoster(ctx)...)
		return reply, nil
	}

	id, idErr := identity.Read(d.cfg.Paths.NodeDir())
	if cluster.IsNewerData(idErr) {
		return nil, idErr
	}
	subject := d.describeMachine()
	if id != nil {
		// The machine is a node but cannot start, for example because its port is in use.
		subject.Cluster = id.Cluster
		subject.Node = id.Node
		subject.Ports = id.Ports
	}
	if !r.NoSSHSetup {
		subject.SSH = d.describeSSH(d.guessAddress())
		subject.SSH.Keys = []cluster.SSHKey{sshkeys.MakePlaceholder(spec)}
	}

	reply := check.Run(ctx, &subject)
	d.addFailedStart(&reply, id, idErr)
	if keys, _ := d.askMasterdFiles(ctx); keys.StartFiles != nil { // masterd need not run on such a machine
		check.AddLostFolder(&reply, keys.StartFiles)
	}
	return reply, nil
}

// addFailedStart adds a finding to reply if this machine has a node's files but is not running as a
// cluster member. The finding gives the cause and remedies. id and idErr are the results of
// identity.Read.
func (d *Daemon) addFailedStart(reply *rpc.CheckReply, id *identity.Identity, idErr error) {
	d.mu.Lock()
	m, problem := d.member, d.problem
	d.mu.Unlock()

	dir := d.cfg.Paths.NodeDir()
	if id == nil && idErr == nil && atomicfile.Exists(d.cfg.Paths.ServerKey()) {
		idErr = fmt.Errorf("%s is missing", d.file(identity.File))
	}
	hasPortFault := slices.ContainsFunc(reply.Findings, func(f rpc.CheckFinding) bool {
		return f.Check == rpc.CheckPorts && f.Severity != rpc.CheckWarning
	})

	switch {
	case idErr != nil:
		// "noded leave" fails without a readable identity, so advise moving the directory away instead.
		check.AddFailedStart(reply, idErr, adviseRejoin("mv "+safetext.QuoteWord(dir)+" "+safetext.QuoteWord(dir+".lost"), "NAME")...)
	case cluster.IsNewerData(problem):
		check.AddFailedStart(reply, problem, finding.GiveAdvice(cluster.NewerDataHint))
	case m != nil && m.keeper.NeedsUpgrade() != nil:
		check.AddFailedStart(reply, m.keeper.NeedsUpgrade(), finding.GiveAdvice(cluster.NewerDataHint))
	case m != nil && m.view().Map == nil:
		check.AddFailedStart(reply, cmp.Or(m.keeper.Damage(), errors.New("it has no candidate map")), finding.GiveAdvice(howToTrust))
	case id != nil && problem != nil && !hasPortFault:
		check.AddFailedStart(reply, problem, adviseRejoin("noded leave --yes", id.Name)...)
	}
}

// adviseRejoin returns the remedies for a node that cannot load its files. The argument leave is the
// shell command to suggest for taking the machine out of the cluster. That command must preserve a
// candidate's copy of the cluster state.
func adviseRejoin(leave string, name cluster.Name) []finding.Remedy {
	return []finding.Remedy{
		finding.RunOnNode("", "systemctl restart rolekey-noded").WithCondition("if you have corrected the cause, or put the file back"),
		finding.RunOnNode("", leave).WithCondition("if the file is lost, and another node is the master"),
		finding.RunInCluster("gnt-node add --readd " + string(name)).WithCondition("then, unless this machine is a copy of that node, on the master"),
		finding.RunOnNode("", "noded join -").WithCondition("then, with that join token"),
	}
}

func (m *machine) describeMachine() check.Machine {
	return check.Machine{Paths: m.cfg.Paths, Addresses: m.cfg.Addresses, Ports: m.cfg.Ports, Metrics: m.cfg.MetricsAddress}
}

func (m *machine) describeSSH(address netip.Addr) *check.SSH {
	return &check.SSH{
		Server:        m.sshd,
		ConfigFile:    cmp.Or(m.cfg.SSH.SSHDConfig, m.cfg.Paths.SSHDConfig()),
		NamedKeyFile:  m.cfg.SSH.AuthorizedKeys != "",
		Address:       address,
		CheckSessions: m.command.CheckAuthInfo,
	}
}

// guessAddress returns an address at which other nodes can probably reach this machine, or the zero
// Addr if it finds none.
func (m *machine) guessAddress() netip.Addr {
	found, _ := m.cfg.listMachineAddresses()
	if i := slices.IndexFunc(found, netip.Addr.IsGlobalUnicast); i >= 0 {
		return cmp.Or(m.cfg.bindAddress(), found[i])
	}
	return m.cfg.bindAddress()
}

// describeNode returns the description of this node that check.Run needs, using the cluster's
// settings in v.
func (m *member) describeNode(ctx context.Context, v *candmap.View) *check.Machine {
	subject := m.describeMachine()
	subject.Cluster = m.id.Cluster
	subject.Node = m.id.Node
	subject.Ports = m.id.Ports

	if sshd.Managed(v) {
		_, _ = m.sshd.CurrentFor(ctx, v, m.id.Node) // the machine checks report any error later
		subject.SSH = m.describeSSH(m.id.Addresses[0])
		subject.SSH.People = sshd.ListPeopleOn(v.Map.Map, m.id.Node, m.cfg.now())
		subject.SSH.ListLinkedBlocks = m.ssh.ListLinkedBlocks
		subject.SSH.NoReach = sshd.ForbidsReach(v)
		subject.SSH.AsksNoded, _ = m.command.State()
		if n := m.self(); n != nil {
			subject.SSH.ListedPort = n.Ports.SSH
		}
	}

	return &subject
}

// checkEntry fails if this machine cannot work as a node at all.
func (d *Daemon) checkEntry(ctx context.Context) error {
	if d.runningMember() != nil { // the installer has found no identity on disk
		return readiness.ErrStillMember
	}
	if d.cfg.simulated {
		return nil
	}
	return check.RefuseEntry(ctx, d.describeMachine())
}

// checkForVerify runs the machine checks for "gnt-cluster verify" and returns their findings. It skips
// a check if that command gets the same information in another way.
func (m *member) checkForVerify(ctx context.Context) (_ []rpc.CheckFinding, isIncomplete bool) {
	if m.cfg.simulated {
		return nil, false
	}

	ctx, cancel := detachCheck(ctx)
	defer cancel()
	reply := check.Run(ctx, m.describeNode(ctx, m.view()), rpc.CheckFiles, rpc.CheckPorts, rpc.CheckSELinux, rpc.CheckSharing)
	for i := range reply.Findings {
		reply.Findings[i].Remedy = ""
	}

	for _, u := range reply.Unchecked {
		if u.Reason != check.UnknownKeyFiles { // serveState already reports unknown key files
			reply.Findings = append(reply.Findings, rpc.CheckFinding{
				Check:    u.Check,
				Severity: rpc.CheckWarning,
				Text:     "the check " + string(u.Check) + " is incomplete: " + u.Reason,
			})
		}
	}

	return reply.Findings, len(reply.Unchecked) > 0
}

// addMasterdDamage adds an error to reply if this node is a candidate whose masterd cannot serve
// because its raft state is damaged.
func (m *member) addMasterdDamage(ctx context.Context, reply *rpc.CheckReply) {
	text := m.describeMasterdDamage(ctx)
	if text == "" {
		return
	}
	next := finding.RunOnNode("", "gnt-cluster status").WithCondition("to see what to do")
	reply.OK = false
	reply.Findings = append(reply.Findings, rpc.CheckFinding{Check: "masterd", Severity: rpc.CheckError, Text: text, Remedy: next.Command})
	reply.Report = append(reply.Report, finding.Finding{Code: "masterd-down", Severity: finding.Error, Text: text, Remedies: []finding.Remedy{next}})
}
