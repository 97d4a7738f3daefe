package noded

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/monitor"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/pending"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// serveStatus returns this node's status, including the cluster's name and the locally denied people.
// Query parameters can also request the pending background work, and checks of the clock and the
// address.
func (d *Daemon) serveStatus(ctx context.Context, _ *struct{}) (any, error) {
	var work []pending.Work
	var wg task.Fanout
	if rpc.LocalQuery(ctx, pending.Query) != "" {
		// Run concurrently with readCheckedStatus, since both have to wait for masterd.
		wg.Go(func() { work = d.listPending(ctx) })
	}
	r, err := d.readCheckedStatus(ctx)
	wg.Wait()
	r.Pending = work

	if m := d.runningMember(); m != nil {
		r.ClusterName = readClusterName(m.view())
		r.Denied = m.denied.List()
		r.SSHAccount = m.keyHealth.getAccount()

		// The comparison with other nodes is opt-in, because it may take a second and all commands read
		// the status.
		compares := rpc.LocalQuery(ctx, "compare") != ""
		if rpc.LocalQuery(ctx, "clocks") != "" || (compares && !m.isClockConfirmed()) {
			r.Findings = append(r.Findings, m.compareClocks(ctx)...)
		}
		if compares {
			r.Findings = append(r.Findings, m.guessMove(ctx)...)
		}
	}

	return r, err
}

// readCheckedStatus is like readStatus, but also reports an unwritable authorized keys file or a faulty
// SSH account as a problem. It also lists the problems as findings.
func (d *Daemon) readCheckedStatus(ctx context.Context) (rpc.LocalStatusReply, error) {
	s, err := d.readStatus(ctx)
	if s.Problem != "" {
		s.Findings = describeErrors("node-problem", s.Problem)
	}

	m := d.runningMember()
	if err != nil || m == nil || s.State != "member" {
		return s, err
	}

	if err := m.checkKeyFiles(ctx); err != nil {
		s.Findings = append(s.Findings, describeError("cannot-write", err.Error(), finding.RunOnNode("", "noded check").WithCondition("for the remedy")))
		s.Problem = strings.Join(formatProblems(s.Findings), "; also, ")
	} else if faults := m.sshd.ListAccountFaults(); len(faults) > 0 && sshd.Managed(m.view()) {
		s.Findings = append(s.Findings, describeErrors("node-problem", faults.JoinTexts())...)
		s.Problem = strings.Join(formatProblems(s.Findings), "; also, ")
	}
	return s, nil
}

// readStatus returns the membership of this node, and its problems.
func (d *Daemon) readStatus(ctx context.Context) (rpc.LocalStatusReply, error) {
	d.mu.Lock()
	m := d.member
	problem := d.problem
	phase := d.phase
	d.mu.Unlock()

	var s rpc.LocalStatusReply
	if problem != nil {
		s.Problem = problem.Error()
	}

	id, err := d.findIdentity()
	switch {
	case err != nil:
		return s, err
	case id != nil:
		s.State = "member"
		s.Cluster = id.Cluster
		s.Node = id.Node
		s.Name = id.Name
	case phase != "":
		s.State = phase
	default:
		state, interrupted := d.entry.Interrupted()
		s.State = cmp.Or(state, "none")
		s.Problem = cmp.Or(interrupted, s.Problem)
	}

	if m != nil && id != nil {
		m.status(&s)
	}
	if err := d.needsUpgrade(ctx); err != nil && id != nil {
		s.State = "member"
		s.NeedsUpgrade = true
		s.Problem = err.Error()
	} else if m != nil {
		s.Problem = cmp.Or(m.describeMasterdDamage(ctx), s.Problem)
	}

	return s, nil
}

func (m *member) status(s *rpc.LocalStatusReply) {
	v := m.keeper.View()
	s.Name = m.name()
	s.Version = v.At()
	s.Fresh = m.keeper.Fresh()
	s.Role = cluster.RoleRegular.String()
	if err := m.keeper.Damage(); err != nil {
		s.Problem = err.Error() + "; " + howToTrust
	}
	if v.Map == nil {
		return
	}

	s.Hash = v.Map.Hash
	s.MasterdLocked = m.masterdLocked()
	if c := v.Map.Candidate(v.Map.Master); c != nil {
		s.Master = c.Name
		s.MasterAddress = c.Addresses[0]
	}
	if n := m.self(); n != nil {
		s.Role = n.Flags.Role(v.Map.Master == n.UUID).String()
	}

	switch {
	case m.feed.Removed():
		s.State = "removed"
		s.Problem = "the cluster no longer lists this node: run noded leave --yes, which deletes its keys, maps and grants, " +
			"and noded join - with a new join token to come back"
	case m.masterdLocked():
		// Report a locked masterd in preference to a stale map. If all candidates are locked, the map
		// stays stale until somebody unlocks them.
		s.Problem = "this master candidate is locked; " + finding.DescribeUnlock(s.Name)
	case !s.Fresh && m.certs.Lapsed() != "":
		s.Problem = m.certs.Lapsed()
	case !s.Fresh && m.mayNeedTrust():
		s.Problem = m.describeStaleMap() + "; if more than 30 days have passed and the voters changed meanwhile, " + howToTrust
	case m.feed.Undecided() != nil:
		e := m.feed.Undecided()
		s.Problem = e.Message + "; " + e.Hint
	case m.describeAddressMismatch() != "":
		s.Problem = m.describeAddressMismatch()
	case !s.Fresh:
		s.Problem = m.describeStaleMap()
	}

	if s.State == "member" && !s.Fresh && !s.MasterdLocked && hasAutolock(v) {
		s.Problem += "; if the master candidates were rebooted, they are locked; " + finding.DescribeUnlock[string]()
	}
}

// readClusterName returns the cluster's name from v's roster, or "" if it is not available.
func readClusterName(v *candmap.View) cluster.Name {
	if v.Roster == nil || v.Roster.Settings() == nil {
		return ""
	}
	return v.Roster.Settings().Name
}

// hasAutolock reports whether autolock is on, which keeps a candidate's secrets unreadable after a reboot
// until they are unlocked.
func hasAutolock(v *candmap.View) bool {
	if v.Roster == nil || v.Roster.Settings() == nil {
		return false
	}
	l := v.Roster.Settings().Lock
	return l != nil && l.On
}

// describeStaleMap returns a message saying that the map is stale, with the evidence: the time of the
// last beacon and the current time on this node.
func (m *member) describeStaleMap() string {
	lease := m.keeper.Lease()
	now := m.cfg.clocks()()
	since, heard := lease.SinceHeard(now)
	text := "the map is stale: no beacon has been accepted since noded started"
	switch date := clocks.FormatTime(lease.Last()); {
	case heard:
		text = fmt.Sprintf("the map is stale: the newest beacon arrived %s ago and is dated %s", since.Round(time.Second), date)
	case !lease.Last().IsZero():
		text += ", and the last stored one is dated " + date
	}
	return text + "; this clock shows " + clocks.FormatTime(now.Wall)
}

// statusDelay is the base delay between a new map and the update of the status line for systemd.
// Building that line probes the key files and queries masterd, which must not slow down the
// acknowledgement of the map.
const statusDelay = 250 * time.Millisecond

// showStatus keeps the status line in "systemctl status" up to date until ctx ends.
func (d *Daemon) showStatus(ctx context.Context) error {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}

	var pacer candmap.Pacer
	for shown := ""; ; {
		changed := d.changed.Wait()
		var news <-chan struct{}
		m := d.runningMember()
		if m != nil {
			news = m.news.Wait()
		}

		if reply, err := d.readCheckedStatus(ctx); err != nil {
			d.log.Warn("cannot find out where this node stands", zap.Error(err))
		} else if line := statusLine(reply); line != shown {
			shown = line
			_ = monitor.NotifyStatus("%s", line) // the line is only informational, so ignore errors
		}

		rest := func() time.Duration { return pacer.ChoosePause(m.view(), statusDelay) }
		if err := awaitStatusChange(ctx, changed, news, rest); err != nil {
			return err
		}
	}
}

// awaitStatusChange waits until the status line should be rebuilt. A signal on the first channel ends
// the wait at once. A signal on the second channel ends the wait after a delay of rest().
func awaitStatusChange(ctx context.Context, changed, news <-chan struct{}, rest func() time.Duration) error {
	select {
	case <-changed:
		return nil
	case <-news:
		return task.Pause(ctx, rest(), changed)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// statusLine summarizes the node's state and problem in one line. For a machine that is not in a
// cluster, the line says how to create or join one.
func statusLine(s rpc.LocalStatusReply) string {
	var line string
	switch s.State {
	case "none":
		line = "in no cluster: gnt-cluster init NAME creates one, noded join - joins one"
	case "member":
		line = fmt.Sprintf("%s of cluster %s: %s", s.Name, s.Cluster, cmp.Or(s.Role, "starting"))
	default:
		line = s.State
	}

	if s.Problem != "" {
		line += "; problem: " + s.Problem
	}
	if s.Problem != "" && !s.Fresh && !s.Version.IsZero() {
		// The line is rebuilt only when something changes, so the times in it become outdated.
		line += " (noded status shows the current times)"
	}
	return line
}

// describeMasterdDamage returns a message if this node is a candidate whose masterd cannot serve
// because its raft state is damaged. Otherwise it returns "".
func (m *member) describeMasterdDamage(ctx context.Context) string {
	if !m.candidate(m.view()) {
		return ""
	}
	ctx, cancel := slack.WithTimeout(ctx, masterdQueryTimeout)
	defer cancel()
	if keys, err := m.masterd.Keys(ctx); err == nil && keys.Damage != "" {
		return "masterd neither votes nor signs, because " + keys.Damage
	}
	return ""
}
