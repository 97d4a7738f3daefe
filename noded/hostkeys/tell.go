package hostkeys

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshprobe"
	"rolekey/pki"
	"rolekey/sshkeys"
)

// maxPostdating limits how far in the future a host key statement may be dated. After the clock was set
// back, a statement is postdated so that it is still newer than the previous one. The master refuses a
// larger offset.
const maxPostdating = 5 * time.Minute

// tell sends the master a signed statement of sshd's configured host keys and port. The parameter
// same is true if these values match the roster. If they differ, the method first checks that the
// running sshd really uses the new values, because a changed configuration takes effect only when
// sshd is restarted.
func (w *Watch) tell(ctx context.Context, n *candmap.RosterNode, own found, port uint16, same bool) error {
	if !same {
		if err := w.shows(ctx, n, own.keys, port); err != nil {
			return fmt.Errorf("sshd does not run with its configuration yet: %w", err)
		}
	}

	now := w.cfg.Now().UTC().Truncate(time.Millisecond)
	if !now.After(w.issued) && w.issued.Sub(now) < maxPostdating {
		now = w.issued.Add(time.Millisecond)
	}
	w.issued = now

	statement, err := pki.SignHosts(w.cfg.Key(), pki.Hosts{
		Cluster:     w.cfg.ID.Cluster,
		Node:        n.UUID,
		Incarnation: w.cfg.ID.Incarnation,
		Issued:      now,
		Port:        port,
		Keys:        own.keys,
	})
	if err != nil {
		return err
	}

	v := w.cfg.View()
	if v.Map.Master.IsZero() {
		return cluster.Errorf(cluster.CodeNotMaster, "no master is known")
	}
	verdict, err := w.cfg.Tell(ctx, v.Map.Master, statement)
	if err != nil {
		return err
	}

	w.recordVerdict(n, verdict, own.keys)
	if !w.open && len(own.ports) > 0 {
		w.agree(own.ports) // the master has accepted the statement, so the roster will match
	}
	return nil
}

// recordVerdict updates w.open from the master's verdict on the reported host keys, and logs the
// verdict if it is new.
func (w *Watch) recordVerdict(n *candmap.RosterNode, verdict string, keys []cluster.SSHKey) {
	w.open = verdict == "pending" || verdict == "waits" || verdict == "rejected"
	fields := []zap.Field{zap.String("verdict", verdict), zap.String("host_keys", fingerprints(keys))}
	switch {
	case w.logged == verdict || (!w.open && verdict == "current"):
	case verdict == "rejected":
		w.cfg.Log.Warn("the administrator has rejected the host keys of this machine's sshd: ssh from other nodes refuses it", fields...)
	case w.open:
		w.cfg.Log.Warn("the host keys of this master candidate's sshd have changed: ssh from other nodes refuses it "+
			"until an administrator confirms them; if you changed them, on the master: gnt-node accept-host-keys "+string(n.Name), fields...)
	default:
		w.cfg.Log.Info("the master has taken the host keys of this machine's sshd", fields...)
	}

	w.logged = verdict
}

// shows checks that the running sshd presents the given host keys at one of n's addresses. It checks
// only the keys that the roster lacks. If the roster has all the keys, it checks the first one.
func (w *Watch) shows(ctx context.Context, n *candmap.RosterNode, keys []cluster.SSHKey, port uint16) error {
	keys = w.selectOffered(ctx, keys)
	ask := newKeys(keys, n.HostKeys)
	if len(ask) == 0 {
		ask = keys[:1]
	}

	var errs []error
	for _, a := range n.Addresses {
		err := w.showsAt(ctx, netip.AddrPortFrom(a, port), ask)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// selectOffered returns the keys that sshd's HostKeyAlgorithms option allows. If it allows none of
// them, or is unknown, all keys are returned.
func (w *Watch) selectOffered(ctx context.Context, keys []cluster.SSHKey) []cluster.SSHKey {
	set, err := w.cfg.SSHD.Settings(ctx)
	if err != nil || !slices.ContainsFunc(keys, set.OffersHostKey) {
		return keys
	}
	return slices.DeleteFunc(slices.Clone(keys), func(k cluster.SSHKey) bool { return !set.OffersHostKey(k) })
}

func (w *Watch) showsAt(ctx context.Context, at netip.AddrPort, keys []cluster.SSHKey) error {
	if w.cfg.Shows != nil {
		return w.cfg.Shows(ctx, at, keys)
	}
	for _, k := range keys {
		// If the probe and sshd have no algorithm in common, the key cannot be checked over the
		// network, so rely on sshd's files.
		if err := sshprobe.ShowsKey(ctx, at, k); err != nil && !fault.HasCode(err, fault.NoCommonAlgorithm) {
			return fmt.Errorf("sshd at %s does not show its host key %s: %w", at, sshkeys.Fingerprint(k), err)
		}
	}
	return nil
}

func sameKeys(a, b []cluster.SSHKey) bool { return len(a) == len(b) && len(newKeys(a, b)) == 0 }

// newKeys returns the keys of a that b lacks.
func newKeys(a, b []cluster.SSHKey) []cluster.SSHKey {
	return slices.DeleteFunc(slices.Clone(a), func(k cluster.SSHKey) bool {
		return slices.ContainsFunc(b, k.Equal)
	})
}

func fingerprints(keys []cluster.SSHKey) string {
	var list []string
	for _, k := range keys {
		list = append(list, sshkeys.Fingerprint(k))
	}
	return strings.Join(list, ",")
}
