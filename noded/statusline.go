package noded

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/sdnotify"
	"rolekey/internal/wake"
	"rolekey/noded/internal/burst"
	"rolekey/rpc"
)

// statusRest is how long the line lags behind a new map. Making it probes the key files and asks
// masterd, which must not delay the acknowledgement of that map.
const statusRest = 250 * time.Millisecond

// showStatus keeps the line that systemctl status shows.
func (d *Daemon) showStatus(ctx context.Context) error {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	var pacer burst.Pacer
	for shown := ""; ; {
		changed := d.changed.Wait()
		var news <-chan struct{}
		m := d.runningMember()
		if m != nil {
			news = m.news.Wait()
		}
		if reply, _, err := d.readCheckedStatus(ctx); err != nil {
			d.log.Warn("cannot find out where this node stands", zap.Error(err))
		} else if line := statusLine(reply); line != shown {
			shown = line
			_ = sdnotify.Status("%s", line) // it only informs people
		}
		rest := func() time.Duration { return pacer.ChoosePause(m.view(), statusRest) }
		if err := awaitStatusChange(ctx, changed, news, rest); err != nil {
			return err
		}
	}
}

// awaitStatusChange returns when the daemon's state has changed, or after news and a rest.
func awaitStatusChange(ctx context.Context, changed, news <-chan struct{}, rest func() time.Duration) error {
	select {
	case <-changed:
		return nil
	case <-news:
		return wake.Pause(ctx, rest(), changed)
	case <-ctx.Done():
		return context.Cause(ctx)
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
	if s.Problem != "" && !s.Fresh && !s.Version.IsZero() { // only news updates this line
		line += " (noded status shows the current times)"
	}
	return line
}
