package client

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"html"
	"io"
	"io/fs"
	"net/url"
	"os"
	"syscall"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/console"
)

// workstationHint tells the user how to run a command on a machine that is not a node.
const workstationHint = "on a workstation, add --via HOST with the name of any node"

// ErrNotRoot is returned if the user may not open a daemon's socket.
const ErrNotRoot = console.UsageError("This command must be run as root.\nhint: " + workstationHint)

const errNotRemote = console.UsageError("This command works only on a node of the cluster, not over the remote API or with --via.")

// errSilent is the error for a master daemon that does not answer. Its text is the same as in Ganeti.
var errSilent = cluster.Errorf(cluster.CodeUnavailable,
	"Cannot communicate with the master daemon.\nIs the process running and listening for connections?")

// silentError wraps an error to indicate that a local daemon does not answer.
type silentError struct{ error }

// Unwrap returns the cause for errors.As.
func (e *silentError) Unwrap() error { return e.error }

// IsSilent reports whether an error means that masterd on this machine does not answer.
func IsSilent(err error) bool { return errors.As(err, new(*silentError)) }

// explainSilentDaemons returns the error for a masterd that does not answer, with a hint on how to
// start it. The parameter both is true if noded does not answer either.
func explainSilentDaemons(both bool) error {
	if both {
		return &silentError{errSilent.WithHint("noded does not answer either: systemctl start rolekey-noded rolekey-masterd")}
	}
	return &silentError{errSilent.WithHint("systemctl start rolekey-masterd; journalctl -u rolekey-masterd says why it does not run")}
}

// NotMasterError returns the error, in Ganeti's wording, for a command that was run on a node other
// than the master. master is the master's name, or "" if it is unknown.
func NotMasterError(master string) error {
	if master == "" {
		return cluster.Errorf(cluster.CodeNotMaster, "This is not the master node, and it does not know the current master")
	}
	return cluster.Errorf(cluster.CodeNotMaster,
		"This is not the master node, please connect to node '%s' and rerun the command", master).
		WithHint("on a workstation, --via HOST finds the master; " +
			"--on-master does with --rapi, or on a master candidate if the cluster has --ssh-reach=candidates")
}

// formerMasterError returns the error for a node that the map still lists as the master, but that has
// lost the raft leadership.
func formerMasterError() error {
	return cluster.Errorf(cluster.CodeNoQuorum, "This node was the master, but does not hold that role now").
		WithHint("gnt-cluster getmaster prints the next one when a majority of the voters has elected it")
}

// NoClusterError returns the error for a machine that belongs to no cluster.
func NoClusterError() error {
	return cluster.Errorf(cluster.CodeNoMap, "Cluster not initialized or this machine is not part of a cluster").
		WithHint(workstationHint + "; on a server, gnt-cluster init NAME creates a cluster, and noded join - joins one")
}

// clocksError wraps a refusal that is caused by differences between the voters' clocks. The refusal
// persists until somebody corrects the clocks.
type clocksError struct{ error }

// Unwrap returns the cause for errors.As.
func (e *clocksError) Unwrap() error { return e.error }

// IsCausedByClocks reports whether there is no master because the voters' clocks differ.
func IsCausedByClocks(err error) bool { return errors.As(err, new(*clocksError)) }

// StallError wraps a refusal from a cluster that cannot make changes until somebody repairs a voter,
// usually the voter's disk.
type StallError struct {
	error
	HasMaster bool // the error response identifies an active master
}

// Unwrap returns the cause for errors.As.
func (e *StallError) Unwrap() error { return e.error }

// decodeRefusal converts an error response from masterd into an error. The error is retryable if the
// response says that the cluster is temporarily unavailable.
func (c *Client) decodeRefusal(ctx context.Context, status int, text []byte) error {
	var e wire.Error
	if json.Unmarshal(text, &e) != nil || e.Code != status {
		return cluster.Errorf(cluster.CodeUnavailable, "the master daemon answers with status %d", status)
	}
	if e.Reason == "" {
		e.Reason = cluster.CodeInternal
	}

	if e.Reason == cluster.CodeUnavailable || e.Reason == cluster.CodeNoMap || e.Reason == cluster.CodeNoQuorum {
		if err := c.CheckRelease(ctx); err != nil {
			return err
		}
	}

	err := c.explainNotMaster(ctx, &cluster.Error{Code: e.Reason, Message: html.UnescapeString(e.Message), Hint: e.Hint, Node: e.Node})
	switch {
	case e.ChangesStopped:
		return &StallError{err, e.Node != ""}
	case e.ClocksDiffer:
		return &clocksError{err}
	case e.Reason == cluster.CodeNotMaster, e.Reason == cluster.CodeNoQuorum:
		return &notActiveMasterError{err, e}
	case e.Reason != cluster.CodeUnavailable:
		return err
	case !c.remote && c.isOutsideCluster(ctx):
		return NoClusterError() // masterd is unavailable because this machine is in no cluster
	}
	return &retryableError{err, UnavailableLimit, e.Unsure}
}

// explainNotMaster replaces a "not master" or "no map" error with a message for the user, in Ganeti's
// wording where there is one. If err lacks the master's name, explainNotMaster asks noded. Other errors
// are returned unchanged.
func (c *Client) explainNotMaster(ctx context.Context, err error) error {
	var e *cluster.Error
	if !errors.As(err, &e) {
		return err
	}

	switch e.Code {
	case cluster.CodeNotMaster:
		if e.Node != "" {
			return NotMasterError(e.Node)
		}

		s, err := c.FetchNodeStatus(ctx)
		switch frozen, isFrozen := errors.AsType[*FrozenError](err); {
		case isFrozen:
			return cluster.Errorf(cluster.CodeNotMaster, "This is not the master node. noded knows which node is, but gives no sign of life").
				WithHint("%s", frozen.Explain().Hint)
		case err != nil:
			return cluster.Errorf(cluster.CodeNotMaster, "This is not the master node. noded knows which node is, but does not answer").
				WithHint("systemctl start rolekey-noded")
		case s.Master != "" && s.Master == s.Name:
			return formerMasterError()
		}
		return NotMasterError(string(s.Master))
	case cluster.CodeNoMap:
		return NoClusterError()
	}

	return err
}

// ExplainSilence returns an error that explains why masterd did not answer, given the connection error.
// For example, masterd may not need to run here, because this machine is not a master candidate.
func (c *Client) ExplainSilence(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if c.remote {
		return c.explainUnreachable(c.URL(), cause, true)
	}
	if c.tunnel != nil {
		return explainLostTunnel(cause)
	}
	if errors.Is(cause, os.ErrPermission) {
		return ErrNotRoot
	}

	frozen, isFrozen := errors.AsType[*FrozenError](cause)
	// Skip CheckRelease if masterd hangs. CheckRelease queries noded, and noded would wait for masterd
	// too.
	if !isFrozen {
		if err := c.CheckRelease(ctx); err != nil {
			return err
		}
	}

	s, err := c.fetchStatusOnce(ctx)
	switch {
	case isFrozen && frozen.Sent:
		return explainFrozen(frozen, s)
	case err == nil && IsInNoCluster(s):
		return NoClusterError()
	case err == nil && s.State == "member" && s.Role != "" && !IsCandidate(s.Role):
		// This node is not a candidate. An empty role does not prove that: it only means that noded is
		// still starting.
		return NotMasterError(string(s.Master))
	case isFrozen:
		return explainFrozen(frozen, s)
	case err != nil && c.HasNoMap():
		return NoClusterError()
	}
	return &retryableError{explainSilentDaemons(err != nil), SilenceLimit, !wasNeverSent(cause)}
}

// frozenError is the user-facing error for a masterd that accepts connections but does not respond. It
// is not retryable, because the client has already waited for masterd.
type frozenError struct {
	error
	node rpc.LocalStatusReply
}

// Unwrap returns the cause for errors.As.
func (e *frozenError) Unwrap() error { return e.error }

func explainFrozen(cause *FrozenError, node rpc.LocalStatusReply) error {
	e := cause.Explain()
	if node.Master != "" && node.Master != node.Name {
		e = e.WithHint("the master is %s; %s", node.Master, e.Hint)
	}
	return &frozenError{&silentError{e}, node}
}

// markSent rewrites the error for a frozen masterd to say that the request was sent. Callers use it
// when an earlier attempt or request has reached masterd. Other errors are returned unchanged.
func markSent(err error) error {
	if frozen, ok := errors.AsType[*frozenError](err); ok {
		return explainFrozen(&FrozenError{Daemon: "masterd", Sent: true}, frozen.node)
	}
	return err
}

// explainLostTunnel returns the error for a request that got no answer through the tunnel to the
// master. The error is retryable, unless the tunnel could not be opened at all.
func explainLostTunnel(cause error) error {
	if failed, ok := errors.AsType[*TunnelError](cause); ok {
		return failed
	}
	return &retryableError{cluster.Errorf(cluster.CodeUnavailable, "the connection to the master was lost"), ElectionLimit, true}
}

// wasNeverSent reports whether the request certainly reached no server.
func wasNeverSent(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// ExplainLocalError explains why a local call failed, for example because the daemon is not
// running.
func (c *Client) ExplainLocalError(ctx context.Context, err error) error {
	if frozen, ok := errors.AsType[*FrozenError](err); ok {
		return &silentError{frozen.Explain()}
	}
	for _, none := range []error{fs.ErrNotExist, fs.ErrPermission, syscall.ECONNREFUSED} {
		if errors.Is(err, none) {
			return c.ExplainSilence(ctx, err)
		}
	}
	return c.explainNotMaster(ctx, err)
}

// explainUnreachable returns the error for a request that got no answer from the remote API at the URL
// server. wasSent is false if the request never had a connection.
func (c *Client) explainUnreachable(server string, err error, wasSent bool) error {
	if unknown, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return c.explainUnknownCA(server, unknown.Cert)
	}

	if plain, ok := errors.AsType[*url.Error](err); ok {
		err = plain.Err
	}
	why := cluster.Errorf(cluster.CodeUnavailable, "no answer from %s: %v", server, err)
	if mismatch, ok := errors.AsType[x509.HostnameError](err); ok {
		why = why.WithHint("%s", adviseOnName(mismatch))
	}

	if c.answered.Load() || wasNeverSent(err) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return &retryableError{why, SilenceLimit, wasSent}
	}
	return why
}
