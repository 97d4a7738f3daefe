package apiclient

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"syscall"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/daemonsocket"
)

// UsageError is a mistake of the user. Its text is the whole message.
type UsageError string

// Error implements error.
func (e UsageError) Error() string { return string(e) }

func usageErrorf(format string, args ...any) error { return UsageError(fmt.Sprintf(format, args...)) }

// workstationHint says what a command needs on a machine that is not a node.
const workstationHint = "on a workstation, add --via HOST with the name of any node"

// ErrNotRoot is returned if the user may not open a daemon's socket.
const ErrNotRoot = UsageError("This command must be run as root.\nhint: " + workstationHint)

const errNotRemote = UsageError("This command works only on a node of the cluster, not over the remote API or with --via.")

// errSilent is Ganeti's text for a daemon that does not answer.
var errSilent = cluster.Errorf(cluster.CodeUnavailable,
	"Cannot communicate with the master daemon.\nIs the process running and listening for connections?")

// silentError marks the error for a daemon that does not answer.
type silentError struct{ error }

// Unwrap returns the cause for errors.As.
func (e *silentError) Unwrap() error { return e.error }

// IsSilent reports whether an error means that masterd on this machine does not answer.
func IsSilent(err error) bool { return errors.As(err, new(*silentError)) }

// explainSilentDaemons returns the error that names the daemons which do not answer.
func explainSilentDaemons(both bool) error {
	if both {
		return &silentError{errSilent.WithHint("noded does not answer either: systemctl start rolekey-noded rolekey-masterd")}
	}
	return &silentError{errSilent.WithHint("systemctl start rolekey-masterd; journalctl -u rolekey-masterd says why it does not run")}
}

// NotMasterError returns Ganeti's error for a command on another node than the master,
// whose name may be empty.
func NotMasterError(master string) error {
	if master == "" {
		return cluster.Errorf(cluster.CodeNotMaster, "This is not the master node, and it does not know the current master")
	}
	return cluster.Errorf(cluster.CodeNotMaster,
		"This is not the master node, please connect to node '%s' and rerun the command", master).
		WithHint("on a workstation, --via HOST finds the master; " +
			"--on-master does with --rapi, or on a master candidate if the cluster has --ssh-reach=candidates")
}

// formerMasterError is the error if the map still names this node as master, but it is
// no longer the leader.
func formerMasterError() error {
	return cluster.Errorf(cluster.CodeNoQuorum, "This node was the master, but does not hold that role now").
		WithHint("gnt-cluster getmaster prints the next one when a majority of the voters has elected it")
}

// NoClusterError returns the error for a machine that belongs to no cluster.
func NoClusterError() error {
	return cluster.Errorf(cluster.CodeNoMap, "Cluster not initialized or this machine is not part of a cluster").
		WithHint(workstationHint + "; on a server, gnt-cluster init NAME creates a cluster, and noded join - joins one")
}

// clocksError marks a refusal that lasts until somebody sets the voters' clocks.
type clocksError struct{ error }

// Unwrap returns the cause for errors.As.
func (e *clocksError) Unwrap() error { return e.error }

// IsCausedByClocks reports whether there is no master because the voters' clocks differ.
func IsCausedByClocks(err error) bool { return errors.As(err, new(*clocksError)) }

// StallError marks a refusal that lasts until somebody repairs a voter, usually its disk.
type StallError struct {
	error
	HasMaster bool // the refusal names a master in office
}

// Unwrap returns the cause for errors.As.
func (e *StallError) Unwrap() error { return e.error }

// decodeRefusal decodes an error response. If it says to try again, the result is retryable.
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
		return &officeError{err, e}
	case e.Reason != cluster.CodeUnavailable:
		return err
	case !c.remote && c.isOutsideCluster(ctx):
		return NoClusterError() // masterd is waiting, because this machine is in no cluster
	}
	return &retryableError{err, UnavailableLimit, e.Unsure}
}

// explainNotMaster returns Ganeti's error text if this node is not the master.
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
		switch frozen, isFrozen := errors.AsType[*daemonsocket.FrozenError](err); {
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

// ExplainSilence finds out why masterd does not answer; perhaps it does not need to run here.
func (c *Client) ExplainSilence(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if c.remote {
		return c.explainUnreachable(cause)
	}
	if c.tunnel != nil {
		return explainLostTunnel(cause)
	}
	if errors.Is(cause, os.ErrPermission) {
		return ErrNotRoot
	}

	frozen, isFrozen := errors.AsType[*daemonsocket.FrozenError](cause)
	if !isFrozen { // noded would wait for masterd, too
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
	case err == nil && s.State == "member" && s.Role != "" && !IsCandidate(s.Role): // without a role noded is starting
		return NotMasterError(string(s.Master))
	case isFrozen:
		return explainFrozen(frozen, s)
	case err != nil && c.HasNoMap():
		return NoClusterError()
	}
	return &retryableError{explainSilentDaemons(err != nil), SilenceLimit, !wasNeverSent(cause)}
}

// frozenError is the explained error for a frozen masterd. It has waited already, and is not retryable.
type frozenError struct {
	error
	node rpc.LocalStatusReply
}

// Unwrap returns the cause for errors.As.
func (e *frozenError) Unwrap() error { return e.error }

func explainFrozen(cause *daemonsocket.FrozenError, node rpc.LocalStatusReply) error {
	e := cause.Explain()
	if node.Master != "" && node.Master != node.Name {
		e = e.WithHint("the master is %s; %s", node.Master, e.Hint)
	}
	return &frozenError{&silentError{e}, node}
}

// markSent corrects the error for a frozen masterd if an earlier attempt or request has reached it.
func markSent(err error) error {
	if frozen, ok := errors.AsType[*frozenError](err); ok {
		return explainFrozen(&daemonsocket.FrozenError{Daemon: "masterd", Sent: true}, frozen.node)
	}
	return err
}

// explainLostTunnel returns the error if there is no answer through a tunnel.
func explainLostTunnel(cause error) error {
	var failed *TunnelError
	if errors.As(cause, &failed) {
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
	if frozen, ok := errors.AsType[*daemonsocket.FrozenError](err); ok {
		return &silentError{frozen.Explain()}
	}
	for _, none := range []error{fs.ErrNotExist, fs.ErrPermission, syscall.ECONNREFUSED} {
		if errors.Is(err, none) {
			return c.ExplainSilence(ctx, err)
		}
	}
	return c.explainNotMaster(ctx, err)
}

// explainUnreachable returns the error if there is no answer over the network.
func (c *Client) explainUnreachable(err error) error {
	var unknown x509.UnknownAuthorityError
	if errors.As(err, &unknown) {
		return c.explainUnknownCA()
	}
	var plain *url.Error
	if errors.As(err, &plain) {
		err = plain.Err
	}
	why := cluster.Errorf(cluster.CodeUnavailable, "no answer from %s: %v", cmp.Or(c.base, "the master daemon"), err)
	var dialing *net.OpError
	dialed := !errors.As(err, &dialing) || dialing.Op != "dial"
	if c.answered.Load() || wasNeverSent(err) || (dialed && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET))) {
		return &retryableError{why, SilenceLimit, dialed}
	}
	return why
}
