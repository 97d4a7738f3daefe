package auditsearch

import (
	"context"
	"maps"
	"math"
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
		h := &history{day: p, continuity: continuity{daemon: log.Daemon, files: files}}
		h.openGap(NoList, 0)
		for i := max(0, first-older); i < len(files); i++ {
			if i > first && !files[i].mayCover(p) {
				h.addGap(NoList, 0, files[i].span.since, files[i].span.until)
			} else if err := r.readEvents(ctx, files, i, h); err != nil {
				return Access{}, err
			}
		}
		h.advance(endOfTime)
		h.closeAll()

		if h.hasEarlierList || older >= first {
			return Access{Holders: h.holders.list(), Gaps: h.listAllGaps()}, context.Cause(ctx)
		}
	}
}

// history replays the changes of access in the order in which they were written, and collects the holders and
// gaps that were in force during one day.
type history struct {
	day period
	continuity

	now            time.Time // the time of the last change
	steps          int       // how often the replay has passed a part of the day
	listed         time.Time // the time of the last complete list
	hasEarlierList bool      // the replay has passed a complete list from before the day

	// These holders and gaps are in force.
	present     holderSet        // keyed by identifyHolder
	starts      map[string]start // keyed like present
	presentGaps []startedGap

	holders holderSet // keyed by the whole holder
	gaps    gapList
}

// start is the point in a replay at which a holder or a gap came into force.
type start struct {
	time  time.Time
	steps int
}

type startedGap struct {
	Gap
	start
}

// advance moves the replay to the time t.
func (h *history) advance(t time.Time) {
	from, to := cluster.PickEarlier(h.now, t), cluster.PickLater(h.now, t)
	if h.day.touches(from, to) {
		h.steps++
		if h.now.Sub(t) > clockTolerance {
			h.gaps.add(Gap{Kind: ClockSetBack, Daemon: h.daemon}.during(from, to))
		}
	}
	h.now = t
}

// openHolder records that holder can log in from the time since on.
func (h *history) openHolder(key string, holder Holder, since time.Time) {
	if !h.present.put(key, holder) {
		h.openGap(TooMany, 0)
		return
	}

	if h.starts == nil {
		h.starts = map[string]start{}
	}
	h.starts[key] = start{since, h.steps}
}

// closeHolder ends the access of the holder with the given key, and collects it if the replay has passed a part of
// the day since it began.
func (h *history) closeHolder(key string) {
	holder, isPresent := h.present.byKey[key]
	began := h.starts[key]
	h.present.remove(key)
	delete(h.starts, key)
	if !isPresent || began.steps == h.steps {
		return
	}

	since, until := cluster.PickEarlier(began.time, h.now), cluster.PickLater(began.time, h.now)
	if expiry := holder.Details.ParseTime("until"); !expiry.IsZero() {
		if !expiry.After(cluster.PickLater(since, h.day.since)) {
			return
		}
		until = cluster.PickEarlier(until, expiry)
	}

	var p AccessPeriod
	if since.After(h.day.since) && h.day.contains(since) {
		p.Since = since
	}
	if h.day.contains(until) {
		p.Until = until
	}
	if !h.holders.putPeriod(holder, p) {
		h.gaps.add(Gap{Kind: TooMany, Daemon: h.daemon})
	}
}

// openGap starts a gap that lasts until the next complete list.
func (h *history) openGap(kind GapKind, count int64) {
	i := slices.IndexFunc(h.presentGaps, func(g startedGap) bool { return g.Kind == kind })
	if i < 0 {
		h.presentGaps = append(h.presentGaps, startedGap{Gap{Kind: kind, Daemon: h.daemon, Count: count}, start{h.now, h.steps}})
	} else {
		h.presentGaps[i].Count += min(count, math.MaxInt32)
	}
}

// closeAll ends all holders and gaps that are in force.
func (h *history) closeAll() {
	for _, key := range slices.Sorted(maps.Keys(h.starts)) {
		h.closeHolder(key)
	}

	for _, g := range h.presentGaps {
		if g.steps != h.steps {
			h.gaps.add(g.during(g.time, h.now))
		}
	}
	h.presentGaps = nil
}

// listAllGaps returns the gaps of the day. It is called at the end of the replay.
func (h *history) listAllGaps() []Gap {
	found := h.listGaps()

	// Before the machine's first join, the lack of a list is no gap of its own.
	joined := findFirstJoin(found)
	gaps := slices.DeleteFunc(h.gaps, func(g Gap) bool { return g.Kind == NoList && g.Since.IsZero() && !g.end().After(joined) })

	for _, g := range found {
		if g.Kind != LoginsUnseen && g.touches(h.day) {
			gaps.add(g)
		}
	}
	return gaps
}

func (h *history) wants(_ time.Time, act, _ []byte) bool {
	return affectsAccess(audit.Act(act)) || isMark(audit.Act(act))
}

func affectsAccess(act audit.Act) bool {
	return holderKinds[act] != "" || act == audit.AccessListed || act == audit.ClusterLeave || act == audit.LinesLost
}

func (h *history) addEvent(l *audit.Line, at place) {
	h.addLine(l, at)

	isOK := l.Outcome == audit.OK
	switch {
	case !affectsAccess(l.Act), l.Act == audit.ClusterLeave && !isOK:
		return
	case l.Act == audit.LinesLost:
		h.addGap(LinesLost, l.Count, at.previous, l.Time)
		return
	}

	h.advance(l.Time)
	switch {
	case l.Act == audit.UnmanagedKey && !isOK:
		h.openGap(OtherSources, 0)
	case !isOK:
		h.openGap(NoList, 0)
	case l.Act == audit.AccessListed:
		h.closeAll()
		h.listed = l.Time
		h.hasEarlierList = h.hasEarlierList || l.Time.Before(h.day.since)
	case l.Act == audit.ClusterLeave:
		h.closeAll()
	default:
		h.changeHolder(l)
	}
}

// changeHolder applies l, which lists, adds, changes or removes a holder.
func (h *history) changeHolder(l *audit.Line) {
	// The lines of a complete list follow its first line with a delay, which is no interruption of the access.
	since := l.Time
	isListed := l.Act == audit.PersonListed || l.Op == "listed" || (l.Act == audit.UnmanagedKey && l.Op == "")
	if isListed && !h.listed.IsZero() {
		since = h.listed
	}

	key := identifyHolder(l)
	h.closeHolder(key)
	if holder, canLogIn := readHolder(l); canLogIn {
		h.openHolder(key, holder, since)
	}
}

// addGap implements visitor. The missing lines may have changed who has access, so the gap lasts until the next
// complete list.
func (h *history) addGap(kind GapKind, count int64, from, _ time.Time) {
	h.advance(cluster.PickLater(h.now, from))
	h.openGap(kind, count)
}
