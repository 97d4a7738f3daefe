package sshcommand

import (
	"context"
	"maps"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/noded/processes"
	"rolekey/noded/sshd"
)

const (
	drainTime  = 3 * time.Second
	drainPause = 20 * time.Millisecond // between two looks
)

// selectLogins returns a filter for the logins to this node that the cluster's keys can open.
func (c *Command) selectLogins(v *candmap.View, node cluster.NodeID) (f processes.LoginFilter) {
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

// drainLogins waits for logins that began before sshd read its new configuration. They
// follow the old one, and so need the keys in authorized_keys. It waits for drainTime at
// most.
func drainLogins(ctx context.Context, f processes.LoginFilter) {
	ctx, cancel := slack.WithTimeout(ctx, drainTime)
	defer cancel()
	waiting, _ := processes.System.UndecidedLogins(f) // without a list there is nothing to wait for
	for len(waiting) > 0 && wake.Pause(ctx, drainPause, nil) == nil {
		if now, err := processes.System.UndecidedLogins(f); err == nil {
			maps.DeleteFunc(waiting, func(name string, _ bool) bool { return !now[name] })
		}
	}
}
