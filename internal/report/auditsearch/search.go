package auditsearch

import (
	"bytes"
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// smallFile is the size in bytes up to which Search reads a file whatever its span. Skipping such a file would
// save little, and reading it also finds the events that a wrong clock has dated outside the span.
const smallFile = 64 << 10

// Search returns the events of the logs that match q. What it cannot read is a gap in the result, so it
// returns an error only if q is invalid or ctx is done. It runs in the calling goroutine.
func Search(ctx context.Context, logs []Log, q Query) (Result, error) {
	return searchLogs(ctx, logs, q, smallFile)
}

// searchLogs implements Search. It skips only files that have more than alwaysRead bytes.
func searchLogs(ctx context.Context, logs []Log, q Query, alwaysRead int64) (Result, error) {
	if err := q.Check(); err != nil {
		return Result{}, err
	}

	s := &search{
		query:      q,
		person:     []byte(q.Person),
		request:    []byte(q.RequestID),
		alwaysRead: alwaysRead,
		found:      newest{limit: q.Limit},
	}
	r := newReader()
	for _, log := range logs {
		if err := s.readLog(ctx, log, r); err != nil {
			return Result{}, err
		}
	}

	events, cut := s.found.list()
	return Result{Events: events, Cut: cut, Gaps: s.gaps}, nil
}

// search is the state of one call of Search.
type search struct {
	query           Query
	person, request []byte // query.Person and query.RequestID
	alwaysRead      int64
	found           newest
	gaps            gapList

	daemon   string // the daemon whose log is being read
	number   int64  // increases with the position of an event in that log
	requests requestWindow
}

// readLog searches one log. It starts with the newest file, so that it can skip the older files once the
// result is full.
func (s *search) readLog(ctx context.Context, log Log, r *reader) error {
	s.daemon = log.Daemon
	s.requests = requestWindow{}

	files, err := openLog(ctx, log, r)
	if err != nil {
		s.gaps.add(Gap{Kind: Unreadable, Daemon: log.Daemon, Count: 1})
		return context.Cause(ctx)
	}
	defer closeFiles(files...)

	s.noteStart(files)
	for i, f := range slices.Backward(files) {
		if f.size <= s.alwaysRead || f.mayCover(s.findOpenPeriod()) {
			s.number = int64(i) << 40
			if err := r.readEvents(ctx, files, i, s); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// noteStart records a gap if the log starts after the start of the period. An empty log of masterd is normal
// on a node that was never a master candidate.
func (s *search) noteStart(files []*file) {
	switch {
	case len(files) == 0 && s.daemon != masterd:
		s.gaps.add(Gap{Kind: StartsLate, Daemon: s.daemon})
	case len(files) > 0 && files[0].first.After(s.query.Since):
		s.gaps.add(Gap{Kind: StartsLate, Daemon: s.daemon, Time: files[0].first})
	}
}

// findOpenPeriod returns the part of the query's period whose events can still enter the result.
func (s *search) findOpenPeriod() period {
	return period{cluster.PickLater(s.query.Since, s.found.dropped.time), s.query.Until}
}

// wants implements visitor. Query.Check accepts only names and IDs that JSON does not escape, so a line that
// has one contains it literally.
func (s *search) wants(t time.Time, act, text []byte) bool {
	switch {
	case isAmong(act, audit.LinesLost, audit.LinesLeftOut):
		return true
	case !s.findOpenPeriod().contains(t) || !bytes.Contains(text, s.request):
		return false
	case s.query.Person == "":
		return len(s.query.Acts) == 0 || isAmong(act, s.query.Acts...)
	}

	// Lines with other acts than those of the query can show whose request caused a side effect.
	isJob := isAmong(act, audit.JobSubmitted, audit.JobEnded, audit.JobCanceled)
	return bytes.Contains(text, s.person) || isAmong(act, sideEffectActs...) || (isJob && bytes.Contains(text, []byte(teamJob)))
}

func isAmong(act []byte, acts ...audit.Act) bool {
	return slices.ContainsFunc(acts, func(a audit.Act) bool { return string(a) == string(act) })
}

func (s *search) addEvent(l *audit.Line, previous time.Time) {
	switch l.Act {
	case audit.LinesLost: // the loss may have begun long before this line could be written
		s.addGap(LinesLost, l.Count, cluster.PickEarlier(previous, l.Time), l.Time)
	case audit.LinesLeftOut:
		s.addGap(LinesLeftOut, l.Count, l.Time, l.Time)
	}

	s.number++
	l.Daemon = s.daemon // masterd's user must not be able to write events in the name of noded
	events := []numbered{{l, s.number}}
	if s.query.Person != "" {
		events = s.requests.selectEvents(events[0], s.query.Person)
	}

	for _, e := range events {
		if s.query.matchesButForPerson(e.Line) && !s.found.add(e.Line, s.daemon, e.number) {
			s.addGap(LinesDamaged, 1, e.Time, e.Time)
		}
	}
}

func (s *search) addGap(kind GapKind, count int64, from, to time.Time) {
	if (period{s.query.Since, s.query.Until}).touches(from, to) {
		s.gaps.add(Gap{Kind: kind, Daemon: s.daemon, Count: count})
	}
}
