package sshcommand

import (
	"context"
	"maps"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/noded/system"
)

const (
	drainTime  = 3 * time.Second
	drainPause = 20 * time.Millisecond // polling interval of drainLogins
)

// selectLogins returns a filter that matches SSH logins to this node from the addresses at which the
// cluster's keys are valid.
func (c *Command) selectLogins(v *candmap.View, node cluster.NodeID) (f system.LoginFilter) {
	for _, a := range sshd.Authorized(v.Map.Map) {
		f.From = append(f.From, a.From...)
	}

	if v.Roster == nil {
		return f
	}
	if n := v.Roster.Node(node); n != nil {
		f.Port = n.Ports.SSH
		if !c.ownMachine() {
			f.Local = n.Addresses
		}
	}
	return f
}

// drainLogins waits, for at most drainTime, until the logins in progress that match f have finished
// authenticating. Logins that began before sshd's reload use the old configuration, so they still need
// the keys in authorized_keys.
func drainLogins(ctx context.Context, f system.LoginFilter) {
	ctx, cancel := slack.WithTimeout(ctx, drainTime)
	defer cancel()
	// If the logins cannot be listed, there is nothing to wait for.
	waiting, _ := system.Proc.UndecidedLogins(f)
	for len(waiting) > 0 && task.Pause(ctx, drainPause, nil) == nil {
		if now, err := system.Proc.UndecidedLogins(f); err == nil {
			maps.DeleteFunc(waiting, func(name string, _ bool) bool { return !now[name] })
		}
	}
}
