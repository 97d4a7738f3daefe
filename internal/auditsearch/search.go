package auditsearch

import (
	"bytes"
	"context"
	"slices"
	"time"

	"rolekey/internal/audit"
	"rolekey/internal/times"
)

// Search returns the events of the logs that match q. What it cannot read is a gap in the result, so it
// returns an error only if q is invalid or ctx is done. It runs in the calling goroutine.
func Search(ctx context.Context, logs []Log, q Query) (Result, error) {
	if err := q.Check(); err != nil {
		return Result{}, err
	}

	s := &search{query: q, person: []byte(q.Person), request: []byte(q.RequestID), found: newest{limit: q.Limit}}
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
	found           newest
	gaps            gapList

	daemon string // the daemon whose log is being read
	number int64  // increases with the position of an event in that log
}

// readLog searches one log. It starts with the newest file, so that it can skip the older files once the
// result is full.
func (s *search) readLog(ctx context.Context, log Log, r *reader) error {
	s.daemon = log.Daemon
	files, err := openLog(ctx, log, r)
	if err != nil {
		s.gaps.add(Gap{Kind: Unreadable, Daemon: log.Daemon, Count: 1})
		return context.Cause(ctx)
	}
	defer closeFiles(files...)

	s.noteStart(files)
	for i, f := range slices.Backward(files) {
		if f.mayCover(s.findOpenPeriod()) {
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
	return period{times.PickLater(s.query.Since, s.found.dropped.time), s.query.Until}
}

// wants implements visitor. Query.Check accepts only names and IDs that JSON does not escape, so a line that
// matches contains them literally.
func (s *search) wants(t time.Time, act, text []byte) bool {
	if string(act) == string(audit.LinesLost) || string(act) == string(audit.LinesLeftOut) {
		return true
	}

	isAct := func(a audit.Act) bool { return string(a) == string(act) }
	return s.findOpenPeriod().contains(t) && (len(s.query.Acts) == 0 || slices.ContainsFunc(s.query.Acts, isAct)) &&
		bytes.Contains(text, s.request) && bytes.Contains(text, s.person)
}

func (s *search) addEvent(l *audit.Line, previous time.Time) {
	// These two events follow the lines that they count.
	switch from := times.PickEarlier(previous, l.Time); l.Act {
	case audit.LinesLost:
		s.addGap(LinesLost, l.Count, from, l.Time)
	case audit.LinesLeftOut:
		s.addGap(LinesLeftOut, l.Count, l.Time, l.Time)
	}

	s.number++
	l.Daemon = s.daemon // masterd's user must not be able to write events in the name of noded
	if s.query.matches(l) && !s.found.add(l, s.daemon, s.number) {
		s.addGap(LinesDamaged, 1, l.Time, l.Time)
	}
}

func (s *search) addGap(kind GapKind, count int64, from, to time.Time) {
	if (period{s.query.Since, s.query.Until}).touches(from, to) {
		s.gaps.add(Gap{Kind: kind, Daemon: s.daemon, Count: count})
	}
}
