package noded

import (
	"context"
	"errors"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// askWait is how long a key lookup by sshd may wait for this node to start up and get a fresh map. It
// is slightly shorter than rpc.AskTime, the timeout of the program that sshd runs for the lookup.
const askWait = rpc.AskTime - 100*time.Millisecond

// serveAuthorizedKeys answers sshd's AuthorizedKeysCommand, which asks at each login whether to accept
// a key. Without a fresh map no key is accepted, unless the cluster's policy is best_effort.
func (d *Daemon) serveAuthorizedKeys(ctx context.Context, q *rpc.AuthorizedKeysRequest) (any, error) {
	if d.command.Tried(q.Blob) {
		return rpc.AuthorizedKeysReply{}, nil
	}
	ctx, cancel := slack.WithTimeout(ctx, askWait)
	defer cancel()
	m, err := d.awaitMember(ctx)
	if err != nil {
		return nil, err
	}
	return m.authorizedKeys(ctx, q)
}

// authorizedKeys returns the authorized_keys line for the key in q. The reply is empty if the map does
// not authorize that key for a node, or if q is about another account.
func (m *member) authorizedKeys(ctx context.Context, q *rpc.AuthorizedKeysRequest) (any, error) {
	account, err := m.sshd.Account() // avoid m.sshd.Settings, which may have to wait for several runs of sshd
	if err != nil {
		return nil, err
	}
	if q.User != account.Name {
		return rpc.AuthorizedKeysReply{}, nil
	}

	v := m.awaitFresh(ctx)
	if v.Map == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	}

	entry, ok := sshcommand.Owner(v.Map.Map, q.Blob)
	if !ok {
		return rpc.AuthorizedKeysReply{}, nil
	}
	if !m.trusts(v) {
		return nil, cluster.Errorf(cluster.CodeMapStale, "the map is stale: the cluster's keys open nothing here until this node hears from the master")
	}

	lines, err := sshcommand.Lines(v.Map.Cluster, entry)
	if err != nil {
		return nil, err
	}
	return rpc.AuthorizedKeysReply{Lines: lines}, nil
}

// awaitFresh returns the current map and roster. After noded starts, the map may be stale until the
// first update renews its lease. If the cluster's policy requires a fresh map, awaitFresh waits briefly
// for that first update.
func (m *member) awaitFresh(ctx context.Context) *candmap.View {
	for {
		news := m.news.Wait()
		v := m.keeper.View()
		if v.Map == nil || m.trusts(v) || m.hasBeenFresh.Load() || task.Pause(ctx, slack.Add(askWait), news) != nil {
			return m.keeper.View()
		}
	}
}

// checkKeyCommand reports whether sshd is set up to query noded for keys through its AuthorizedKeysCommand.
// problems lists the ways in which sshd's configuration differs from what the cluster requires.
func (m *member) checkKeyCommand() (asks bool, problems fault.List) {
	asks, err := m.command.State()
	if err != nil {
		f := fault.Fault{Code: fault.SSHDSetup, Text: err.Error()}
		if known, ok := errors.AsType[fault.Fault](err); ok && known.Code == fault.SSHDTrial {
			f = known
		}
		problems = append(problems, f)
	}

	if v := m.keeper.View(); v.Map != nil && len(v.Map.ListPeopleOn(m.id.Node)) > 0 {
		if _, err := m.command.Tells(); err != nil && !fault.HasCode(err, fault.JournalOnly) {
			problems = append(problems, fault.Fault{
				Code: fault.SSHDSetup,
				Text: "the sessions of people who lose their access cannot be recognised: " + err.Error(),
			})
		}
	}

	return asks, problems
}

// sshUntil returns the time at which sshd will stop accepting the cluster's keys, unless this node
// receives another map or beacon. It returns the zero time if sshd accepts none of those keys, or if
// they do not expire.
func (m *member) sshUntil() time.Time {
	asks, _ := m.command.State()
	if !asks {
		return m.ssh.Expires()
	}
	v := m.keeper.View()
	if v.Map == nil || v.Map.Policy == cluster.PolicyBestEffort {
		return time.Time{}
	}
	return m.keeper.Lease().Until(v.Map.Lease())
}

// expiredGrace is a grace period after startup in which a stale map does not cause noded to close SSH
// sessions. It leaves time for a new map or beacon to arrive. It applies only if sshd queries noded for
// keys through its AuthorizedKeysCommand.
const expiredGrace = 10 * time.Second

// sessionsUntil returns the time at which noded will close the SSH sessions opened with the cluster's
// keys, unless it receives another map or beacon. It returns the zero time if the sessions do not
// expire.
func (m *member) sessionsUntil() time.Time {
	until := m.sshUntil()
	if asks, _ := m.command.State(); !asks || until.IsZero() {
		return until
	}
	if grace := m.began.Add(expiredGrace); until.Before(grace) {
		return grace
	}
	return until
}

// stateOfKeyCommand records in s whether sshd queries noded for keys, and any problems with that setup. It
// adds the keys that noded would accept to s.Authorized, as if they were in authorized_keys.
func (m *member) stateOfKeyCommand(v *candmap.View, s *rpc.NodeState) {
	var problems fault.List
	s.SSHCommand, problems = m.checkKeyCommand()
	s.AddBlockFaults(problems...)
	if _, err := m.command.Tells(); fault.HasCode(err, fault.JournalOnly) {
		s.SSHNotes = append(s.SSHNotes, err.Error())
	}
	if !s.SSHCommand || v.Map == nil || !m.trusts(v) {
		return
	}
	for _, a := range sshd.Authorized(v.Map.Map) {
		s.Authorized = append(s.Authorized, a.Keys...)
	}
}
