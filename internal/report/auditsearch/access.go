package auditsearch

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// clockTolerance is how much earlier than its predecessor a change may be dated before that counts as a gap.
const clockTolerance = time.Minute

// holderKinds maps the acts that describe a holder to the holder's kind.
var holderKinds = map[audit.Act]HolderKind{
	audit.PersonListed: Person, audit.PersonChanged: Person, audit.NodeAccess: Node, audit.UnmanagedKey: UnmanagedKey,
}

// ListAccess returns who could log in as root at any time of one day, according to noded's log. day is the
// first instant of the day in UTC. The result has no node name; CleanAccess sets it. What ListAccess cannot
// read is a gap in the result, so it returns an error only if day is invalid or ctx is done.
func ListAccess(ctx context.Context, log Log, day time.Time) (Access, error) {
	if !isPlausible(day) || !day.Truncate(24*time.Hour).Equal(day) {
		return Access{}, cluster.Errorf(cluster.CodeBadFormat, "day %s: want midnight in UTC, in the year 1970 or later", formatTime(day))
	}

	r := newReader()
	files, err := openLog(ctx, log, r)
	if err != nil {
		return Access{Holders: []Holder{}, Gaps: []Gap{{Kind: Unreadable, Daemon: log.Daemon, Count: 1}}}, context.Cause(ctx)
	}
	defer closeFiles(files...)

	p := period{day, day.Add(24 * time.Hour)}
	first := slices.IndexFunc(files, func(f *file) bool { return f.mayCover(p) })

	// A file normally starts with a complete list. If the day has no list before it, include older files.
	for older := 0; ; older = 2*older + 1 {
		h := &history{day: p, daemon: log.Daemon}
		h.notePending(NoList, 0)
		for i := max(0, first-older); i < len(files); i++ {
			if i > first && !files[i].mayCover(p) {
				h.addGap(NoList, 0, files[i].span.since, files[i].span.until)
			} else if err := r.readEvents(ctx, files, i, h); err != nil {
				return Access{}, err
			}
		}
		h.advance(endOfTime)

		if h.hasEarlierList || older >= first {
			return Access{Holders: h.holders.list(), Gaps: h.gaps}, context.Cause(ctx)
		}
	}
}

// history replays the changes of access in the order in which they were written, and collects the holders and
// gaps that were in force during one day.
type history struct {
	day    period
	daemon string

	now            time.Time // the time of the last change
	hasEarlierList bool      // the replay has passed a complete list from before the day

	// These holders and gaps are in force, and have not been collected yet.
	pending     holderSet // keyed by kind and name
	pendingGaps gapList

	holders holderSet // keyed by the whole holder
	gaps    gapList
}

// advance moves the replay to the time t. If that passes a part of the day, it collects what is in force.
func (h *history) advance(t time.Time) {
	from, to := cluster.PickEarlier(h.now, t), cluster.PickLater(h.now, t)
	isSetBack := h.now.Sub(t) > clockTolerance
	h.now = t
	if !h.day.touches(from, to) {
		return
	}

	for _, holder := range h.pending.byKey {
		if !holder.hasExpired(h.day.since) && !h.holders.put(holder.encode(), holder) {
			h.notePending(TooMany, 0)
		}
	}
	if isSetBack {
		h.notePending(ClockSetBack, 0)
	}
	for _, g := range h.pendingGaps {
		h.gaps.add(g)
	}
	h.clearPending()
}

func (h *history) clearPending() {
	h.pending = holderSet{}
	h.pendingGaps = nil
}

// notePending starts a gap that lasts until the next complete list.
func (h *history) notePending(kind GapKind, count int64) {
	h.pendingGaps.add(Gap{Kind: kind, Daemon: h.daemon, Count: count})
}

func (h *history) wants(_ time.Time, act, _ []byte) bool { return affectsAccess(audit.Act(act)) }

func affectsAccess(act audit.Act) bool {
	return holderKinds[act] != "" || act == audit.AccessListed || act == audit.ClusterLeave || act == audit.LinesLost
}

func (h *history) addEvent(l *audit.Line, previous time.Time) {
	isOK := l.Outcome == audit.OK
	switch {
	case !affectsAccess(l.Act), l.Act == audit.ClusterLeave && !isOK:
		return
	case l.Act == audit.LinesLost:
		h.addGap(LinesLost, l.Count, previous, l.Time)
		return
	}

	h.advance(l.Time)
	switch {
	case l.Act == audit.UnmanagedKey && !isOK:
		h.notePending(OtherSources, 0)
	case !isOK:
		h.notePending(NoList, 0)
	case l.Act == audit.AccessListed:
		h.clearPending()
		h.hasEarlierList = h.hasEarlierList || l.Time.Before(h.day.since)
	case l.Act == audit.ClusterLeave:
		h.clearPending()
		h.notePending(OutsideCluster, 0)
	default:
		holder, canLogIn := readHolder(l)
		key := string(holder.Kind) + " " + holder.Name
		h.pending.remove(key)
		if canLogIn && !h.pending.put(key, holder) {
			h.notePending(TooMany, 0)
		}
	}
}

// addGap implements visitor. The missing lines may have changed who has access, so the gap lasts until the next
// complete list.
func (h *history) addGap(kind GapKind, count int64, from, _ time.Time) {
	h.advance(cluster.PickLater(h.now, from))
	h.notePending(kind, count)
}
