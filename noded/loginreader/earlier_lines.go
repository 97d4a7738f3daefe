package loginreader

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/task"
	"rolekey/noded/loginreader/tally"
	"rolekey/noded/system"
)

// flushRetry is the delay before the next attempt to flush an audit log that cannot be written.
const flushRetry = 5 * time.Second

// endOfTime is the latest time that a search accepts.
var endOfTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// earlierLines recognizes the logins that were logged before the journal was read again. It searches the audit log
// only when it meets such a login, and by that login's own time, so a clock that was set does not mislead it.
type earlierLines struct {
	cfg Config

	// horizon is when reading began again, on the monotonic clock. Later logins cannot have been logged before.
	horizon time.Duration

	logged tally.Logged
	since  time.Time // the time from which logged has all lines; zero if the log has not been searched
}

// claimLogin reports whether the log has the login e, whose event is given. It fails only if ctx is done.
func (l *earlierLines) claimLogin(ctx context.Context, e system.Login, event audit.Event) (bool, error) {
	if l.cfg.AuditFile == "" || (e.Boot == l.cfg.Boot && e.Monotonic > l.horizon) {
		return false, nil
	}

	if l.since.IsZero() || e.Time.Before(l.since) {
		since := cluster.PickLater(e.Time, time.Unix(0, 0))
		if err := l.loadLines(ctx, since); err != nil {
			return false, err
		}
		l.since = since
	}
	return l.logged.Claim(event), nil
}

// forgetBefore frees the lines if no login from p on can be among them.
func (l *earlierLines) forgetBefore(p position) {
	if p.Boot == l.cfg.Boot && p.At > l.horizon {
		*l = earlierLines{cfg: l.cfg, horizon: l.horizon}
	}
}

// loadLines adds the lines from the given time on. If a file of the log cannot be read, its logins are logged
// again, which is better than to lose others.
func (l *earlierLines) loadLines(ctx context.Context, since time.Time) error {
	// The lines of this process may still be in the log's queue.
	err := task.Until(ctx, flushRetry, func() (bool, error) { return l.cfg.Audit.Flush(ctx) == nil, nil })
	if err != nil {
		return err
	}

	logs := []auditsearch.Log{{Daemon: "noded", Path: l.cfg.AuditFile}}
	query := auditsearch.Query{Since: since, Until: endOfTime, Acts: []audit.Act{audit.SSHLogin}, Limit: auditsearch.MaxLimit}
	for query.Since.Before(query.Until) {
		result, err := searchUntilDone(ctx, logs, query)
		if err != nil && ctx.Err() == nil {
			l.cfg.Log.Warn("cannot search the audit log, so it may get logins twice", zap.Error(err))
		}

		oldest := l.addLines(result.Events)
		if !result.Cut {
			break
		}

		// A cut result has the newest lines. Further lines may have the same time as its oldest.
		query.Until = cluster.PickEarlier(oldest.Add(time.Nanosecond), query.Until.Add(-time.Nanosecond))
	}
	return context.Cause(ctx)
}

// addLines adds the events of a search, and returns the time of the oldest.
func (l *earlierLines) addLines(events []json.RawMessage) (oldest time.Time) {
	for _, text := range events {
		var line audit.Line
		if json.Unmarshal(text, &line) != nil {
			continue
		}

		l.logged.AddLine(line)
		if oldest.IsZero() {
			oldest = line.Time
		}
	}
	return oldest
}

// searchUntilDone is auditsearch.Search, but returns when ctx is done even if the disk hangs.
func searchUntilDone(ctx context.Context, logs []auditsearch.Log, q auditsearch.Query) (auditsearch.Result, error) {
	var result auditsearch.Result
	done := make(chan error, 1)
	go func() {
		done <- task.Contain(func() (err error) {
			result, err = auditsearch.Search(ctx, logs, q)
			return err
		})
	}()

	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return auditsearch.Result{}, context.Cause(ctx)
	}
}
