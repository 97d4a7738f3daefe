package loginreader

import (
	"context"

	"go.uber.org/zap"
)

// storePositions stores the position of each checkpoint that the recorder has passed, until ctx is done. After a
// failure, the next checkpoint is the next attempt.
func (r *recorder) storePositions(ctx context.Context) error {
	var stored checkpoint
	for isFailing := false; ; {
		var c checkpoint
		select {
		case c = <-r.passed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		err := r.storeCheckpoint(ctx, c, stored)
		if err == nil {
			stored = c
		} else if !isFailing && ctx.Err() == nil {
			r.cfg.Log.Warn("cannot store the position in the journal", zap.Error(err))
		}
		isFailing = err != nil

		if c.stored != nil {
			close(c.stored)
		}
	}
}

// storeCheckpoint stores the position of c, once the audit log and the queue have the earlier logins on their disks.
// previous is the checkpoint that was stored last.
func (r *recorder) storeCheckpoint(ctx context.Context, c, previous checkpoint) error {
	if err := r.cfg.Queue.Flush(); err != nil {
		return err
	}
	if err := r.cfg.Audit.Flush(ctx); err != nil {
		return err
	}
	if c.audited > previous.audited {
		r.cfg.NoteAudited(c.audited)
	}

	// If the journal has no new entry, only the time has changed, which is worth a write only at the end.
	p := c.position
	isSame := p.Boot == previous.position.Boot && p.Cursor == previous.position.Cursor && previous.position.Boots != nil
	if p.Boots == nil || (isSame && c.stored == nil) {
		return nil
	}

	if err := savePosition(r.cfg.File, p); err != nil {
		return err
	}
	if p.Boot == r.cfg.Boot {
		r.cfg.Queue.ForgetEarlierBoots()
	}
	return nil
}
