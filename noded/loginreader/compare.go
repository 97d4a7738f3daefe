package loginreader

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/noded/system"
)

const (
	// checkpointLogins is the number of logins after which a long comparison moves the position. It is far below
	// maxBacklog, so that reading advances even if the backlog overflows each time.
	checkpointLogins = 2000

	// readTimeout ends a query that hangs.
	readTimeout = 10 * time.Minute

	// maxFailures is how often reading from one position may fail before that part of the journal counts as lost.
	// Otherwise one damaged file would hide all later logins.
	maxFailures = 6

	// lossMargin widens a lost period at its start, for the messages that journald had not stored at a comparison.
	lossMargin = time.Second
)

// compare delivers the logins from the position to the end of the journal, and moves the position there.
// hasMissed is true if the follower should be restarted, because it has not delivered everything, or because the
// journal's files were replaced.
func (r *Reader) compare(ctx context.Context) (hasMissed bool, err error) {
	if r.position.Boot != r.cfg.Boot || r.position.Boots == nil {
		if err := r.finishEarlierBoots(ctx); err != nil {
			return false, err
		}
	}

	began := time.Now().UTC()
	end, err := r.cfg.Journal.FindLast(ctx, r.cfg.Boot)
	if err != nil {
		return false, err
	}

	if end.Cursor != r.position.Cursor {
		if hasMissed, err = r.readUpTo(ctx, end, time.Now()); err != nil {
			return hasMissed, err
		}
	}
	if end.Cursor == "" { // the journal is empty
		end = system.Mark{Boot: r.cfg.Boot, At: r.position.At}
	}

	end.Time = began
	r.moveTo(end)
	return hasMissed, nil
}

// finishEarlierBoots reads the rest of the position's boot and all boots that have followed, apart from the current
// one. It then moves the position to the start of the current boot.
func (r *Reader) finishEarlierBoots(ctx context.Context) error {
	boots, err := r.cfg.Journal.ListBoots(ctx)
	if err != nil {
		return err
	}
	if r.position.Boot == r.cfg.Boot {
		r.position.Boots = append(slices.DeleteFunc(boots, func(b string) bool { return b == r.cfg.Boot }), r.cfg.Boot)
		return nil
	}

	starts, err := r.listUnreadBoots(ctx, boots)
	if err != nil {
		return err
	}

	for _, next := range starts {
		if err := r.finishBoot(ctx, next); err != nil {
			return err
		}

		done := slices.DeleteFunc(slices.Clone(r.position.Boots), func(b string) bool { return !slices.Contains(boots, b) })
		r.position.Boots = append(done, next.Boot)
		r.moveTo(next)
	}
	return nil
}

// listUnreadBoots returns the first entries of the boots after the position, with the current boot last.
func (r *Reader) listUnreadBoots(ctx context.Context, boots []string) (starts []system.Mark, err error) {
	isKnown := func(b string) bool { return b == r.cfg.Boot || slices.Contains(r.position.Boots, b) }
	for _, boot := range append(slices.DeleteFunc(slices.Clone(boots), isKnown), r.cfg.Boot) {
		first, err := r.cfg.Journal.FindFirst(ctx, system.Mark{Boot: boot})
		if err != nil {
			return nil, err
		}

		if first.Cursor != "" {
			starts = append(starts, first)
		} else if boot == r.cfg.Boot {
			starts = append(starts, system.Mark{Boot: boot, Time: time.Now().UTC()})
		}
	}

	slices.SortFunc(starts[:len(starts)-1], func(a, b system.Mark) int { return a.Time.Compare(b.Time) })
	return starts, nil
}

// finishBoot reads the rest of the position's boot, which has ended. next is the first entry of the following boot.
func (r *Reader) finishBoot(ctx context.Context, next system.Mark) error {
	end, err := r.cfg.Journal.FindLast(ctx, r.position.Boot)
	if err != nil {
		return err
	}
	if end.Cursor == "" || end.At < r.position.At {
		r.noteLost(r.position.Time, next.Time)
		return nil
	}

	hasShutDown, err := r.cfg.Journal.HasShutDown(ctx, r.position.Boot)
	if err != nil {
		return err
	}
	if _, err := r.readUpTo(ctx, end, next.Time); err != nil {
		return err
	}

	// Without an orderly shutdown, the last entries may not have reached the disk.
	if !hasShutDown {
		r.noteLost(cluster.PickLater(r.position.Time, end.Time), next.Time)
	}
	end.At++ // no further entry can get the same time
	r.cfg.Queue.NoteCompared(end)
	return nil
}

// readUpTo delivers the logins of the position's boot, at least up to the entry end. It reports what the journal has
// lost after the position. limit is the time at which such a period ends if no entry follows it.
func (r *Reader) readUpTo(ctx context.Context, end system.Mark, limit time.Time) (hasMissed bool, err error) {
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	// Look for a loss as late as possible, so that a deletion during the query is noticed, too.
	from := r.position.Mark
	findLoss := sync.OnceValues(func() (bool, error) { return r.reportLoss(ctx, from, limit) })

	count := 0
	err = r.cfg.Journal.ReadLogins(reading, from, func(e system.Login) {
		hasMissed = r.deliver(ctx, e) || hasMissed
		if count++; count%checkpointLogins != 0 || e.Monotonic < from.At {
			return
		}
		if _, err := findLoss(); err == nil {
			r.moveTo(e.Mark())
			r.recorder.addCheckpoint(checkpoint{position: r.position})
		}
	})

	if err != nil && ctx.Err() == nil {
		if r.failures++; r.failures >= maxFailures {
			r.cfg.Log.Error("skipping a part of the journal that cannot be read", zap.Error(err))
			r.noteLost(r.position.Time, cluster.PickLater(end.Time, r.position.Time))
			return true, nil
		}
	}
	if err != nil {
		return hasMissed, err
	}

	isLost, err := findLoss()
	return hasMissed || isLost, err
}

// reportLoss checks whether the journal still has the entry at the mark from. journald deletes its oldest files
// first, so it then has all later entries, too. Otherwise reportLoss reports the period up to the next entry, or up to
// limit if there is none.
func (r *Reader) reportLoss(ctx context.Context, from system.Mark, limit time.Time) (isLost bool, err error) {
	if from.Cursor == "" {
		return false, nil // there was no entry that could be lost
	}

	// Compare the times, because an entry gets another cursor when journald moves it from /run to /var.
	first, err := r.cfg.Journal.FindFirst(ctx, from)
	if err != nil || (first.Cursor != "" && first.At == from.At) {
		return false, err
	}

	if first.At > from.At {
		limit = first.Time
	}
	r.noteLost(from.Time, limit)
	return true, nil
}

// noteLost reports the period between two times. They are in the wrong order if the clock was set back.
func (r *Reader) noteLost(since, until time.Time) {
	r.cfg.NoteLost(cluster.PickEarlier(since, until).Add(-lossMargin), cluster.PickLater(since, until))
}

// moveTo moves the position to m. All earlier logins must have been delivered.
func (r *Reader) moveTo(m system.Mark) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delivered := r.openSeen(m.Boot)
	delivered.AddBefore(m.At)
	r.cfg.Queue.NoteCompared(m)

	r.position.Mark = m
	r.position.Before = delivered.Before
	r.failures = 0
}
