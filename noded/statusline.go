package noded

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"go.uber.org/zap"

	"rolekey/internal/sdnotify"
	"rolekey/rpc"
)

// showStatus keeps the line that systemctl status shows.
func (d *Daemon) showStatus(ctx context.Context) error {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	for shown := ""; ; {
		changed := d.changed.Wait()
		var news <-chan struct{}
		if m := d.runningMember(); m != nil {
			news = m.news.Wait()
		}
		if reply, err := d.readCheckedStatus(ctx); err != nil {
			d.log.Warn("cannot find out where this node stands", zap.Error(err))
		} else if line := statusLine(reply); line != shown {
			shown = line
			_ = sdnotify.Status("%s", line) // it only informs people
		}
		select {
		case <-changed:
		case <-news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// statusLine says where a node stands, and what to do if it is in no cluster.
func statusLine(s rpc.LocalStatusReply) string {
	var line string
	switch s.State {
	case "none":
		line = "in no cluster: gnt-cluster init NAME creates one, noded join - joins one"
	case "member":
		line = fmt.Sprintf("%s of cluster %s: %s", s.Name, s.Cluster, cmp.Or(s.Role, "starting"))
	default:
		line = s.State
	}
	if s.Problem != "" {
		line += "; problem: " + s.Problem
	}
	return line
}
