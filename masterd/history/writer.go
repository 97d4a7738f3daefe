package history

import (
	"context"
	"strconv"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// writer turns items into lines of the audit log. Only one goroutine uses it.
type writer struct {
	cfg  Config
	at   position
	tail tail // what an earlier run has written after its last checkpoint
}

// newWriter returns a writer that continues where the daemon's previous run has ended.
func newWriter(cfg Config) *writer {
	at, err := loadPosition(cfg.Paths)
	if err != nil {
		cfg.Log.Warn("the position in the history of changes is lost; the audit log may repeat some", zap.Error(err))
	}

	t, err := readTail(cfg.Paths.MasterdAudit(), at)
	if err != nil {
		cfg.Log.Warn("the end of the audit log cannot be read; it may repeat some changes", zap.Error(err))
	}
	return &writer{cfg: cfg, at: t.advancePosition(at), tail: t}
}

// writeItem logs the item, unless the position has passed it. It fails only if ctx is done.
func (w *writer) writeItem(ctx context.Context, it item) error {
	from := w.at.Index
	if it.log != w.at.raftLog {
		// A recovery continues the numbers of the entries, unless it starts from an older state.
		if it.log.Cluster != w.at.Cluster || from >= it.index {
			from = 0
		}
		w.at = position{raftLog: it.log}
	}
	if it.index <= w.at.Index {
		return nil
	}

	var err error
	switch it.kind {
	case kindCommand:
		err = w.writeCommand(ctx, it)
	case kindMissed:
		err = w.writeSkip(ctx, it, from)
	}
	w.at.Index = it.index
	return err
}

func (w *writer) writeCommand(ctx context.Context, it item) error {
	events, err := BuildEvents(it.commit, it.caller)
	if err != nil {
		w.cfg.Log.Error("a change is missing from the audit log", zap.String("kind", it.commit.Kind), zap.Error(err))
		return w.writeSkip(ctx, it, w.at.Index)
	}
	if len(events) == 0 {
		return nil
	}

	link := w.at.Link
	if it.isFirst {
		link = audit.Link{}
	}
	events[len(events)-1].Follows = &link

	for _, e := range events[w.tail.countWritten(it, len(events)):] {
		e.Time = it.time
		e.Epoch, e.Index = it.log.Epoch, it.index
		e.Version = it.version
		if e.Outcome == audit.Failed {
			e.Remote = "" // the log's rate limit for failures from the network must not drop the line
		}
		if err := w.writeEvent(ctx, e); err != nil {
			return err
		}
	}

	w.at.Link = audit.Link{Index: it.index, Time: cluster.PickLater(link.Time, it.time)}
	return nil
}

// writeSkip logs that this node lacks the entries after the index from, up to the item's last entry.
func (w *writer) writeSkip(ctx context.Context, it item, from uint64) error {
	latest, isLogged := w.tail.skips[entry{it.log.Epoch, it.index}]
	if !isLogged {
		latest = cluster.PickLater(it.time, w.at.Link.Time)
		e := audit.Event{
			Act:   audit.ChangesSkipped,
			Time:  latest,
			Epoch: it.log.Epoch,
			Index: it.index,
			After: audit.Values{"first": strconv.FormatUint(from, 10)},
		}
		if err := w.writeEvent(ctx, e); err != nil {
			return err
		}
	}

	w.at.Link = audit.Link{Index: it.index, Time: latest}
	return nil
}

func (w *writer) writeEvent(ctx context.Context, e audit.Event) error {
	if err := w.cfg.Audit.AwaitRoom(ctx); err != nil {
		return err
	}
	w.cfg.Audit.Write(e)
	return nil
}
