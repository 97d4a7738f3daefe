package noded

import (
	"context"
	"errors"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/slack"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// askWait is how long an answer waits until this node serves its cluster, and has a fresh
// map. The program that asks waits for rpc.AskTime.
const askWait = rpc.AskTime - 100*time.Millisecond

// serveAuthorizedKeys answers sshd, which asks at each login whether to accept a key.
// Without a fresh map it accepts none, unless the cluster's policy is best_effort.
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

// authorizedKeys returns the line of authorized_keys for a key, or none if the map does not
// let anybody in with it.
func (m *member) authorizedKeys(ctx context.Context, q *rpc.AuthorizedKeysRequest) (any, error) {
	account, err := m.sshd.Account() // Settings may have to wait for several runs of sshd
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

// awaitFresh returns the current view. After a start it waits a moment for the first news that
// makes the map fresh.
func (m *member) awaitFresh(ctx context.Context) *candmap.View {
	for {
		news := m.news.Wait()
		v := m.keeper.View()
		if v.Map == nil || m.trusts(v) || m.heard.Load() || pause(ctx, slack.Add(askWait), news) != nil {
			return m.keeper.View()
		}
	}
}

// asked reports whether sshd asks noded for keys. problems says what of sshd's configuration
// is not as the cluster wants it.
func (m *member) asked() (asks bool, problems fault.List) {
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

// sshUntil returns when sshd stops accepting the cluster's keys if this node hears nothing
// more. It is zero if sshd accepts none, or accepts them without a limit.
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

// expiredGrace is how long a noded that has just been started waits for news before it ends
// sessions because its map is stale.
const expiredGrace = 10 * time.Second

// sessionsUntil returns when noded ends the sessions of the cluster's keys if it hears nothing
// more. It is zero if time does not end them.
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

// stateOfAsking adds the keys that noded accepts when sshd asks, as if authorized_keys had
// them.
func (m *member) stateOfAsking(v *candmap.View, s *rpc.NodeState) {
	var problems fault.List
	s.SSHCommand, problems = m.asked()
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
