package reach

import (
	"context"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

// probesAtOnce is the maximum number of concurrent probes for one request from the master.
const probesAtOnce = 8

// probeTimeout is the timeout for probing one node over RPC.
const probeTimeout = 5 * time.Second

// ServeLogins handles a request to test SSH logins from this node. It logs in to each target with this
// node's keys, as root's ssh would. "gnt-cluster verify" uses the request to check that a command can
// run on each target. If the map forbids such logins, verify checks instead that they are refused.
func (r *Reach) ServeLogins(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.SSHProbeRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}

	signers := r.cfg.Keys.Signers(r.cfg.Listed())
	if len(signers) == 0 {
		return nil, cluster.Errorf(cluster.CodeNotFound, "this node has no SSH key to log in with")
	}

	set, err := r.cfg.SSHD.Settings(ctx)
	if err != nil {
		return nil, err
	}

	sources := sshfiles.SourcesOf(r.cfg.Addresses, r.cfg.View().Roster, r.cfg.Self.Node)
	results := task.Map(req.Targets, probesAtOnce, func(t rpc.SSHTarget) rpc.SSHProbeResult {
		switch forbidden := sshd.ForbidsReach(r.cfg.View()); {
		case req.OwnKeysOnly && forbidden:
			// The map has changed since the master sent the request.
			return rpc.SSHProbeResult{Node: t.Node, Error: "there was no attempt, because ssh_reach is none"}
		case req.OwnKeysOnly:
			return r.cfg.DialSSH.TryOwnKeys(ctx, t, set.Account.Name, signers, sources.To(t.Address))
		case forbidden:
			p := r.forbidden.Attempt(t.Node, r.cfg.Now(), func() (rpc.LoginOutcome, error) {
				return r.cfg.DialSSH.TryForbidden(ctx, t, set.Account.Name, signers, sources.To(t.Address))
			})
			return rpc.SSHProbeResult{Node: t.Node, Error: p.Error, Fault: p.Fault, Forbidden: p.Outcome, AgeSeconds: p.AgeSeconds}
		}
		return r.cfg.DialSSH.TryLogin(ctx, t, set.Account.Name, signers, sources.To(t.Address))
	})

	return rpc.SSHProbeReply{Results: results}, nil
}

// ServeForbidden handles a request to test that forbidden access is refused. It attempts RPC calls and
// SSH logins to other nodes, and logins to this node's own sshd, and returns the outcomes. The
// addresses and keys of the targets come from this node's roster, not from the request.
func (r *Reach) ServeForbidden(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.ProbeRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	if len(req.Calls) > rpc.MaxProbeTargets || len(req.Logins) > rpc.MaxProbeTargets || (req.OwnSSHD != nil && len(req.OwnSSHD.KeysOf) > rpc.MaxProbeTargets) {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "at most %d targets in one probe", rpc.MaxProbeTargets)
	}

	stranger, err := r.cfg.Stranger()
	if err != nil {
		return nil, err
	}

	ctx = rpc.WithRequestID(ctx, q.ID)
	reply := rpc.ProbeReply{Calls: make([]rpc.ProbedCall, len(req.Calls)), Logins: make([]rpc.ProbedLogin, len(req.Logins))}
	task.ForEach(slices.Concat(req.Calls, req.Logins), probesAtOnce, func(i int, id cluster.NodeID) {
		if i < len(req.Calls) {
			reply.Calls[i] = r.probeCall(ctx, stranger, id)
		} else {
			reply.Logins[i-len(req.Calls)] = r.probeLogin(ctx, id)
		}
	})

	if req.OwnSSHD != nil {
		reply.OwnSSHD = r.probeOwnSSHD(ctx, *req.OwnSSHD)
	}
	if !req.Masterd.IsZero() {
		reply.MasterdError = probeMasterd(ctx, stranger, req.Masterd)
	}

	return reply, stranger.Close()
}

// probeMasterd returns the reason why the masterd on the given node does not answer, or "" if it does.
// The client must not be connected to that masterd yet, because a firewall may pass established
// connections while it blocks new ones.
func probeMasterd(ctx context.Context, client *rpc.Client, id cluster.NodeID) string {
	ctx, cancel := slack.WithTimeout(ctx, probeTimeout)
	defer cancel()

	err := client.Call(ctx, rpc.Target{Node: id, Daemon: rpc.Masterd}, rpc.MethodVersion, "", nil, new(rpc.VersionReply))
	if err == nil || cluster.CodeOf(err) == cluster.CodeBusy {
		return ""
	}
	return sshprobe.OneLine(err)
}

// probeCall tries to read the state of the given node without authorization: once with this node's
// identity certificate, and once with the given client, which has no certificate. It returns the result
// codes, and discards any state that it receives.
func (r *Reach) probeCall(ctx context.Context, stranger *rpc.Client, id cluster.NodeID) rpc.ProbedCall {
	ctx, cancel := slack.WithTimeout(ctx, probeTimeout)
	defer cancel()

	p := rpc.ProbedCall{Node: id}
	attempt := func(c *rpc.Client) cluster.Code {
		err := c.Call(ctx, rpc.Target{Node: id, Daemon: rpc.Noded}, rpc.MethodState, "", nil, new([]byte))
		if err == nil {
			return rpc.ProbeServed
		}

		code := cluster.CodeOf(err)
		if code != cluster.CodeNotInMap && code != cluster.CodeNoCertificate {
			p.Error = sshprobe.OneLine(err)
		}
		return code
	}

	p.Identity = attempt(r.cfg.Client)
	p.Nothing = attempt(stranger)
	return p
}

func (r *Reach) probeLogin(ctx context.Context, id cluster.NodeID) rpc.ProbedLogin {
	var entry *candmap.RosterNode
	roster := r.cfg.View().Roster
	if roster != nil {
		entry = roster.Node(id)
	}
	if entry == nil {
		return rpc.ProbedLogin{Node: id, Outcome: rpc.LoginUndecided, Error: "this node's roster does not list it"}
	}

	set, err := r.cfg.SSHD.Settings(ctx)
	if err != nil {
		return rpc.ProbedLogin{Node: id, Outcome: rpc.LoginUndecided, Error: sshprobe.OneLine(err)}
	}

	return r.strangers.Attempt(id, r.cfg.Now(), func() (rpc.LoginOutcome, error) {
		t := rpc.SSHTarget{Node: id, Name: entry.Name, Address: entry.Addresses[0], Port: entry.Ports.SSH, Keys: entry.HostKeys}
		return r.cfg.DialSSH.TryStranger(ctx, roster.SSH().KeySpec(), t, set.Account.Name, r.cfg.From)
	})
}
