package auditsearch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// maxMarks limits the memory for the marks of one log.
const maxMarks = 1 << 16

// mark is a line that begins or ends a period in which the log was kept, or the end of a file.
type mark struct {
	file        int       // the index of the file
	act         audit.Act // empty for the end of a file
	time        time.Time
	previous    time.Time // the time of the line before it; zero for the first line of a file
	cause       audit.UnseenCause
	first, last time.Time // from the line's "after"
}

// continuity collects the marks of one log, in any order of files, and finds the periods in which the log was not kept.
type continuity struct {
	daemon string
	files  []*file
	marks  []mark
	isFull bool // marks were dropped
}

// isMark reports whether lines with the given act are marks.
func isMark(act audit.Act) bool {
	switch act {
	case audit.DaemonStarted, audit.DaemonStopped, audit.LogContinued, audit.LoginsUnseen,
		audit.AccessListed, audit.ClusterInit, audit.ClusterJoin, audit.Restore, audit.ClusterLeave:
		return true
	}
	return false
}

// addLine records l if it is a mark.
func (c *continuity) addLine(l *audit.Line, at place) {
	hasFailed := l.Outcome != audit.OK && l.Act != audit.LoginsUnseen && l.Act != audit.AccessListed
	if !isMark(l.Act) || hasFailed {
		return
	}
	if len(c.marks) >= maxMarks {
		c.isFull = true
		return
	}

	m := mark{file: at.file, act: l.Act, time: l.Time, first: l.After.ParseTime("first"), last: l.After.ParseTime("last")}
	if !at.isFirst {
		m.previous = at.previous
	}
	if unseenTexts[audit.UnseenCause(l.Op)] != "" {
		m.cause = audit.UnseenCause(l.Op)
	}
	c.marks = append(c.marks, m)
}

// endFile records that a file has been read, and the time of its last line.
func (c *continuity) endFile(file int, last time.Time) {
	c.marks = append(c.marks, mark{file: file, time: last})
}

// listGaps returns the gaps that the marks show, in any period.
func (c *continuity) listGaps() []Gap {
	slices.SortStableFunc(c.marks, func(a, b mark) int { return cmp.Compare(a.file, b.file) })

	r := &replay{continuity: c, nextFile: -1}
	for _, m := range c.marks {
		r.apply(m)
	}
	r.endAll(endOfTime)

	if c.isFull {
		r.addGap(Gap{Kind: Unreadable, Count: 1}, time.Time{}, endOfTime)
	}
	return r.gaps
}

// findFirstJoin returns when the machine first entered a cluster, if the log shows that it was in none before. It
// returns the zero time otherwise.
func findFirstJoin(gaps []Gap) time.Time {
	for _, g := range gaps {
		if g.Kind == OutsideCluster && g.Since.IsZero() {
			return g.Until
		}
	}
	return time.Time{}
}

// replay is the state of a daemon while the marks of its log are applied in order.
type replay struct {
	*continuity
	gaps []Gap

	nextFile int       // the file that can continue the present state
	fileEnd  time.Time // the time of the last line of the previous file; zero if that file was not read

	isStopped bool      // the last run of the daemon has ended cleanly
	isMember  bool      // the present run has been a member of a cluster
	hasLeft   bool      // the machine has left its cluster, and has not joined one since
	wasMember time.Time // when the machine was last known to be a member; zero if never

	unseen map[audit.UnseenCause]time.Time // the start of each period without logins that has not ended
}

func (r *replay) addGap(g Gap, from, to time.Time) {
	g.Daemon = r.daemon
	r.gaps = append(r.gaps, g.during(from, to))
}

func (r *replay) apply(m mark) {
	if m.file != r.nextFile { // the files in between are far from the period, so what was open there stays open
		r.endAll(cmp.Or(r.files[m.file].first, endOfTime))
		*r = replay{continuity: r.continuity, gaps: r.gaps, nextFile: m.file, wasMember: r.wasMember}
	}

	switch m.act {
	case "":
		r.nextFile++
		r.fileEnd = m.time
	case audit.DaemonStopped:
		r.isStopped = true
	case audit.DaemonStarted:
		r.startDaemon(m)
	case audit.LogContinued:
		r.checkPredecessor(m)
	case audit.AccessListed:
		r.isMember = true
	case audit.ClusterLeave:
		if r.isMember {
			r.wasMember = m.time.Add(-joinTime) // the line is written when all is done
		}
		r.endUnseen(m.time)
		r.isMember = false
		r.hasLeft = true
	case audit.ClusterInit, audit.ClusterJoin, audit.Restore:
		r.addGap(Gap{Kind: OutsideCluster}, r.wasMember, m.time)
		r.isMember = true
		r.hasLeft = false
	case audit.LoginsUnseen:
		r.noteUnseen(m)
	}
}

// startDaemon applies the start of the daemon. Unless the previous run has logged its end, it may have lost any line
// after its last one.
func (r *replay) startDaemon(m mark) {
	previous := cmp.Or(m.previous, r.fileEnd)
	if !r.isStopped && !previous.IsZero() {
		since := cluster.PickEarlier(previous, m.time)
		if r.daemon == noded { // logins that waited to be counted are older than the last line
			since = since.Add(-audit.MaxCountSpan)
		}
		r.addGap(Gap{Kind: UncleanStop}, since, cluster.PickLater(previous, m.time))
	}

	if r.isMember {
		r.wasMember = previous
	}
	r.endUnseen(m.time) // noded logs them again if they continue
	r.isMember = false
	r.isStopped = false
}

// checkPredecessor adds a gap if the log lacks the file that a log_continued event names. Search reports that for
// the oldest file as a late start, and readEvents for a file whose number is missing.
func (r *replay) checkPredecessor(m mark) {
	isReported := m.previous.IsZero() && (m.file == 0 || r.files[m.file-1].missingAfter > 0)
	isPresent := slices.ContainsFunc(r.files, func(f *file) bool { return f.first.Equal(m.first) })
	isUnreadable := m.file > 0 && r.files[m.file-1].first.IsZero()
	if !isReported && !isPresent && !isUnreadable {
		// More than one file may be missing, so the gap begins no later than the end of the previous file.
		r.addGap(Gap{Kind: FilesMissing, Count: 1}, cluster.PickEarlier(m.first, cmp.Or(m.previous, r.fileEnd, m.first)), m.time)
	}
}

func (r *replay) noteUnseen(m mark) {
	if !m.last.IsZero() {
		delete(r.unseen, m.cause)
		r.addGap(Gap{Kind: LoginsUnseen, Cause: m.cause}, m.first, m.last)
		return
	}

	if r.unseen == nil {
		r.unseen = map[audit.UnseenCause]time.Time{}
	}
	if since, isOpen := r.unseen[m.cause]; !isOpen || m.first.Before(since) {
		r.unseen[m.cause] = m.first
	}
}

func (r *replay) endUnseen(t time.Time) {
	for _, cause := range slices.Sorted(maps.Keys(r.unseen)) {
		r.addGap(Gap{Kind: LoginsUnseen, Cause: cause}, r.unseen[cause], t)
	}
	clear(r.unseen)
}

// endAll ends all gaps that are open at the time t.
func (r *replay) endAll(t time.Time) {
	r.endUnseen(t)
	if r.hasLeft {
		r.addGap(Gap{Kind: OutsideCluster}, r.wasMember, t)
	}
}
