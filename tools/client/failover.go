package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// failoverPath takes the only change that the client sends to a master of any release, because an
// upgrade may need it.
const failoverPath = "/2/failover"

// FailOver transfers the master role to the candidate with the given name, or to this node if the name
// is empty. If the network loses the answer, FailOver asks the cluster whether the role has moved.
func (c *Client) FailOver(ctx context.Context, to string) (r rpc.FailoverReply, err error) {
	if c.remote {
		return c.failOverRemotely(ctx, to)
	}

	masterd := c.NewMasterdClient()
	defer masterd.Close()

	err = Retry(ctx, func(bool) error {
		if err := masterd.Do(ctx, http.MethodPost, c.AddReason(rpc.LocalFailover), rpc.FailoverRequest{To: to}, &r); err != nil {
			return c.ExplainLocalError(ctx, err)
		}
		return nil
	})

	isLost := errors.As(err, new(*url.Error)) && !errors.As(err, new(*TunnelError)) && ctx.Err() == nil
	if isLost && c.tunnel != nil && c.tunnel.GetMaster() != "" {
		return c.confirmFailover(ctx, c.tunnel.GetMaster(), to)
	}
	return r, err
}

func (c *Client) failOverRemotely(ctx context.Context, to string) (rpc.FailoverReply, error) {
	// Learn beforehand what confirmFailover needs, because the old master may be gone by then.
	var before wire.Info
	if err := c.Get(ctx, "/2/info", &before); err != nil {
		return rpc.FailoverReply{}, err
	}
	c.discoverCandidates(ctx)

	var done wire.FailoverDone
	err := c.Call(ctx, http.MethodPost, failoverPath, wire.Failover{To: to}, &done)
	if err == error(errAnswerLost) {
		return c.confirmFailover(ctx, before.Master, to)
	}

	return rpc.FailoverReply{
		Master:   done.Master,
		Previous: done.Previous,
		Version:  cluster.Version{Epoch: done.MapEpoch, Version: done.MapVersion},
		Steps:    done.Steps,
	}, err
}

// confirmFailover finds out the result of a failover from the master previous to the node to, whose
// answer was lost. It waits up to ElectionLimit for the cluster to show that the failover is complete.
func (c *Client) confirmFailover(ctx context.Context, previous cluster.Name, to string) (rpc.FailoverReply, error) {
	var info wire.Info
	err := Retry(ctx, func(bool) error {
		var target wire.Node
		info = wire.Info{}
		err := c.CallOnce(ctx, &Request{Method: http.MethodGet, Path: "/2/info", Out: &info, ID: rpc.NewRequestID()})
		if err == nil {
			err = c.CallOnce(ctx, &Request{Method: http.MethodGet, Path: "/2/nodes/" + url.PathEscape(to), Out: &target, ID: rpc.NewRequestID()})
		}

		switch code := cluster.CodeOf(err); {
		case err == nil:
			return checkFailover(&info, previous, target.Name)
		case errors.As(err, new(*TunnelError)):
			return err // the search for the master has had its own timeout
		case code == cluster.CodeUnavailable, code == cluster.CodeNoQuorum, code == cluster.CodeMapStale:
			c.switchCandidate()
			return MarkRetryable(err, ElectionLimit)
		}
		return err
	})

	switch {
	case ctx.Err() != nil:
		return rpc.FailoverReply{}, ctx.Err()
	case err != nil:
		return rpc.FailoverReply{}, cluster.Errorf(cluster.CodeUnavailable, "the answer was lost, and the failover could not be confirmed: %v", err).
			WithHint("do not stop the old master yet; gnt-cluster getmaster tells who is master; the command may be run again")
	}

	return rpc.FailoverReply{
		Master:   info.Master,
		Previous: previous,
		Version:  cluster.Version{Epoch: info.Rolekey.MapEpoch, Version: info.Rolekey.MapVersion},
		Steps:    []string{"the answer was lost; " + string(info.Rolekey.Self) + " has confirmed the new master"},
	}, nil
}

// checkFailover returns nil if info shows that the master role has moved from previous to target, and
// that previous may be stopped. The error is retryable if the failover may still be in progress.
func checkFailover(info *wire.Info, previous, target cluster.Name) error {
	voters := info.Rolekey.Voters
	mayLosePrevious := len(voters) >= 3 || slices.Equal(voters, []cluster.Name{target})
	isStarting := info.Rolekey.Self == target && !info.Rolekey.Ready

	switch {
	case target == previous:
		return cluster.Errorf(cluster.CodeConflict, "%s was already the master", target)
	case info.Master == previous:
		return MarkRetryable(cluster.Errorf(cluster.CodeUnavailable, "%s is still the master", previous), ElectionLimit)
	case info.Master != target:
		return cluster.Errorf(cluster.CodeUnavailable, "%s became master instead", info.Master)
	case isStarting || !mayLosePrevious:
		return MarkRetryable(cluster.Errorf(cluster.CodeUnavailable, "%s is the master, but does not work without %s yet", target, previous), ElectionLimit)
	}
	return nil
}
