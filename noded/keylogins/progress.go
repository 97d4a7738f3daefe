package keylogins

import (
	"maps"
	"time"

	"rolekey/cluster"
	"rolekey/noded/system"
)

// IsContinued reports whether Open has found the queue as this release had left it. Otherwise the stored position
// in the journal does not belong to this queue, and reading must begin at FindStart.
func (q *Queue) IsContinued() bool { return q.isContinued }

// FindStart returns the place in this boot's journal from which the queue lacks logins. Its wall-clock time allows
// for a clock that has been set since release 0.10.0 read its last entry.
func (q *Queue) FindStart() system.Mark {
	q.mu.Lock()
	defer q.mu.Unlock()

	start := system.Mark{Boot: q.cfg.Boot, At: q.data.openBoot(q.cfg.Boot).Seen.Before}
	if start.At == 0 {
		return start
	}

	start.Time = time.Now().Add(start.At - q.cfg.Now())
	if !q.readTime.IsZero() {
		start.Time = cluster.PickEarlier(start.Time, q.readTime)
	}
	return start
}

// NoteCompared records that the queue has got all logins of the mark's boot that precede the mark.
func (q *Queue) NoteCompared(m system.Mark) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.data.openBoot(m.Boot).Seen.AddBefore(m.At)
}

// ForgetEarlierBoots records that the journals of earlier boots will not be read again. Their logins stay queued.
func (q *Queue) ForgetEarlierBoots() {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.data.Boots, func(id string, _ *bootState) bool { return id != q.cfg.Boot })
}

// SetBehind records whether the journal may have logins that the queue lacks, apart from those of the last moment.
// A new queue is behind.
func (q *Queue) SetBehind(isBehind bool) {
	defer q.progress.Ring()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isBehind = isBehind
}
