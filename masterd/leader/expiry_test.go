package leader

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// A node that has not confirmed the map which shortened the SSH lease may still apply the longer one.
func TestMissedShorterLeaseExtendsTheBound(t *testing.T) {
	lab := statetest.New(t)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	earlier, short := lab.S.Head().Version, lab.Now.Add(time.Hour)
	long := lab.Now.Add(time.Duration(lab.S.Params.SSHLeaseSeconds) * time.Second)
	lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHLeaseSeconds: new(uint32(3600))}})
	records := readLeaseRecords(lab.S, Outcome{missed: []cluster.NodeID{statetest.ID(1)}})
	for held, isLong := range map[cluster.Version]bool{earlier: true, lab.S.Head().Version: false} {
		u := state.Unreachable{SSHUntil: stampTime(short)}
		extendSSHExpiry(&u, records.ListLongerLeases(held))
		if u.SSHUntil.After(long) != isLong {
			t.Errorf("a node with map %s: keys expire at %s; the longer lease ends at %s", held, u.SSHUntil, long)
		}
	}
}

func TestUnreachableBounds(t *testing.T) {
	now := statetest.Epoch
	lab := statetest.New(t)
	n := lab.S.Node(statetest.ID(1))
	plain := state.DefaultParams // 120 s and 24 h
	with := func(f func(*state.Params)) state.Params {
		p := plain
		f(&p)
		return p
	}
	v := func(n uint64) cluster.Version { return cluster.Version{Epoch: 1, Version: n} }
	const lease, ssh = 120 * time.Second, 24 * time.Hour
	ack := func(leaseUntil, sshUntil time.Duration) rpc.MapAck {
		a := rpc.MapAck{Enforced: true, Version: v(4), LeaseUntil: now.Add(leaseUntil)}
		if sshUntil > 0 {
			a.SSHUntil = now.Add(sshUntil)
		}
		return a
	}
	for _, c := range []struct {
		name   string
		ack    *rpc.MapAck
		beacon time.Duration // when the lease of its newest beacon ends
		params state.Params
		rpc    time.Duration // 0: no bound
		ssh    time.Duration
	}{
		{"it never answered this master", nil, 100 * time.Second, plain, lease, lease + ssh},
		{"it answered, and heard no more", new(ack(50*time.Second, 20*time.Hour)), 50 * time.Second, plain, 50 * time.Second, 50*time.Second + ssh},
		{"its lease had ended when it answered", new(ack(-time.Hour, 20*time.Hour)), -time.Hour, plain, -time.Minute, ssh - time.Minute},
		{"gossip may have brought a later beacon", new(ack(50*time.Second, 20*time.Hour)), 90 * time.Second, plain, 90 * time.Second, 90*time.Second + ssh},
		{"it may renew the expiry before its lease ends", new(ack(50*time.Second, 12*time.Hour)), 90 * time.Second, plain, 90 * time.Second, 90*time.Second + ssh},
		{"gossip may have brought a map with other keys", new(ack(50*time.Second, 20*time.Hour)), 90 * time.Second, plain, 90 * time.Second, 90*time.Second + ssh},
		{"the lease was longer", new(ack(50*time.Second, 48*time.Hour)), 50 * time.Second, plain, 50 * time.Second, 48 * time.Hour},
		{"its sshd knows no expiry", new(ack(50*time.Second, 0)), 50 * time.Second, plain, 50 * time.Second, 0},
		{"best effort has no bound", new(ack(50*time.Second, 20*time.Hour)), 0, with(func(p *state.Params) { p.Policy = cluster.PolicyBestEffort }), 0, 50*time.Second + ssh},
		{"best effort, never answered", nil, 0, with(func(p *state.Params) { p.Policy = cluster.PolicyBestEffort }), 0, lease + ssh},
		{"without ssh", new(ack(50*time.Second, 20*time.Hour)), 0, with(func(p *state.Params) { p.SSHSetup = false }), 50 * time.Second, 0},
	} {
		r := newContactTable()
		if c.ack != nil {
			r.noteAnswer(n.UUID, *c.ack, now.Add(-time.Minute), 0)
		}
		r.notePublished(now.Add(c.beacon))
		r.noteFailure(n.UUID, errors.New("no route"), now)
		u := r.describeUnreachable(n, c.params, now)
		if u.Node != string(n.Name) {
			t.Errorf("%s: node %s", c.name, u.Node)
		}
		for _, b := range []struct {
			what string
			got  *time.Time
			want time.Duration
		}{{"RPC", u.RPCUntil, c.rpc}, {"SSH", u.SSHUntil, c.ssh}} {
			switch {
			case b.want == 0 && b.got != nil:
				t.Errorf("%s: %s bound %s, want none", c.name, b.what, b.got)
			case b.want != 0 && b.got == nil:
				t.Errorf("%s: no %s bound, want %s", c.name, b.what, b.want)
			case b.want != 0 && !b.got.Equal(now.Add(b.want)):
				t.Errorf("%s: %s bound in %s, want %s", c.name, b.what, b.got.Sub(now), b.want)
			}
		}
	}
}

// TestPeopleEnd: a node extends the expiry of people's keys while it trusts its map.
func TestPeopleEnd(t *testing.T) {
	id, now, day := statetest.ID(2), statetest.Epoch, 24*time.Hour
	at := cluster.Version{Epoch: 1, Version: 4}
	p := state.DefaultParams
	lease, people := time.Duration(p.LeaseSeconds)*time.Second, p.PeopleLease()
	for _, c := range []struct {
		name string
		ack  *rpc.MapAck
		want time.Duration
	}{
		{"it never answered this master", nil, lease + people},
		{"a restart makes it count from the last beacon", &rpc.MapAck{Enforced: true, Version: at, LeaseUntil: now.Add(lease), PeopleUntil: now.Add(29 * day)}, lease + people},
		{"it may extend it before its trust ends", &rpc.MapAck{Enforced: true, Version: at, LeaseUntil: now.Add(lease), PeopleUntil: now.Add(27 * day)}, lease + people},
		{"its map had no people, a newer one may", &rpc.MapAck{Enforced: true, Version: at, LeaseUntil: now.Add(lease)}, lease + people},
		{"the lease was longer", &rpc.MapAck{Enforced: true, Version: at, LeaseUntil: now.Add(lease), PeopleUntil: now.Add(90 * day)}, 90 * day},
	} {
		r := newContactTable()
		if c.ack != nil {
			r.noteAnswer(id, *c.ack, now, 0)
		}
		r.notePublished(now)
		r.noteFailure(id, errors.New("no route"), now)
		if got := r.findPeopleExpiry(id, p, now).Sub(now); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// TestBoundsFitIntoAJob: a job's record refuses times out of this era.
func TestBoundsFitIntoAJob(t *testing.T) {
	lab := statetest.New(t)
	id := lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(`{}`)}, Summary: []string{"x"}}).JobID
	r := newContactTable()
	n := lab.S.Node(statetest.ID(1))
	r.noteAnswer(n.UUID, rpc.MapAck{}, lab.Now, 0)
	lab.Do(state.KindJobUpdate, state.JobUpdate{ID: id, Unreachable: &[]state.Unreachable{r.describeUnreachable(n, lab.S.Params, lab.Now)}})
}

// TestG4BoundsWhereSSHDAsks: SSH ends with the lease, unless the node may have
// heard that authorized_keys is in use again.
func TestG4BoundsWhereSSHDAsks(t *testing.T) {
	id, now := statetest.ID(2), time.Now()
	lease := now.Add(time.Minute)
	for name, c := range map[string]struct {
		authorize cluster.SSHAuthorize
		policy    cluster.Policy
		asks      bool
		want      time.Duration // after the lease; negative: no bound
	}{
		"it asks":              {cluster.AuthorizeCommand, cluster.PolicyStrict, true, 0},
		"best effort":          {cluster.AuthorizeCommand, cluster.PolicyBestEffort, true, -1},
		"it cannot":            {cluster.AuthorizeCommand, cluster.PolicyStrict, false, time.Hour},
		"it may not have kept": {cluster.AuthorizeFile, cluster.PolicyStrict, true, time.Hour},
	} {
		r := newContactTable()
		r.noteAnswer(id, rpc.MapAck{Enforced: true, LeaseUntil: lease, SSHUntil: lease, SSHCommand: c.asks}, now, 0)
		p := state.DefaultParams
		p.SSHAuthorize, p.Policy, p.LeaseSeconds, p.SSHLeaseSeconds = c.authorize, c.policy, 60, 3600
		got := r.describeUnreachable(&state.Node{UUID: id}, p, now)
		switch {
		case c.want < 0 && got.SSHUntil != nil, c.want >= 0 && got.SSHUntil == nil:
			t.Errorf("%s: %v", name, got.SSHUntil)
		case c.want >= 0 && !got.SSHUntil.Equal(candmap.Stamp(lease.Add(c.want))):
			t.Errorf("%s: %s after the lease, want %s", name, got.SSHUntil.Sub(lease), c.want)
		}
	}
}
