package auditsearch

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// ChangeRange says that a log has the events of all raft entries of one epoch after After.Index, up to and including
// Last.Index. An empty range says only that the entry Last.Index exists.
type ChangeRange struct {
	Epoch uint64     `json:"epoch"`
	After audit.Link `json:"after"`
	Last  audit.Link `json:"last"`
}

func (r ChangeRange) isEmpty() bool { return r.After.Index == r.Last.Index }

func (r ChangeRange) isValid() bool {
	isDated := (r.After.Time.IsZero() || isPlausible(r.After.Time)) && isPlausible(r.Last.Time)
	return isDated && r.After.Index <= r.Last.Index
}

// maxRanges is the largest number of ranges that one node reports.
const maxRanges = 64

// changeRanges is a set of raft entries.
type changeRanges []ChangeRange

// add adds the entries of r. If the set needs more than 4*maxRanges ranges, the oldest are dropped, so that their
// entries count as missing.
func (l *changeRanges) add(r ChangeRange) {
	if !r.isValid() {
		return
	}
	if n := len(*l); n > 0 && (*l)[n-1].extend(r) {
		return
	}

	*l = append(*l, r)
	if len(*l) > 8*maxRanges {
		*l = l.join(4 * maxRanges)
	}
}

// extend adds next to r if next begins inside r or at its end, and reports whether it does.
func (r *ChangeRange) extend(next ChangeRange) bool {
	if next.Epoch != r.Epoch || next.After.Index < r.After.Index || next.After.Index > r.Last.Index {
		return false
	}
	if next.Last.Index > r.Last.Index {
		r.Last = next.Last
	}
	return true
}

// join returns the newest limit ranges of the set, sorted and without overlaps.
func (l changeRanges) join(limit int) (joined changeRanges) {
	for _, r := range slices.SortedFunc(slices.Values(l), func(a, b ChangeRange) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.After.Index, b.After.Index))
	}) {
		if n := len(joined); n == 0 || !joined[n-1].extend(r) {
			joined = append(joined, r)
		}
	}
	return joined[max(0, len(joined)-limit):]
}

// crosses reports whether the set has a range that begins before the time t, and ends at t or later.
func (l changeRanges) crosses(t time.Time) bool {
	return slices.ContainsFunc(l, func(r ChangeRange) bool { return r.After.Time.Before(t) && !r.Last.Time.Before(t) })
}

// hole is a range of raft entries that no log has.
type hole struct {
	before, after ChangeRange // the neighboring ranges; each is zero if there is none
	gap           Gap
}

// describeEntries names the entries of h, with the epochs and indexes that the events have.
func (h hole) describeEntries() string {
	switch {
	case h.after.Epoch == 0:
		return "all entries"
	case h.before.Epoch == h.after.Epoch:
		return fmt.Sprintf("entries %d to %d of epoch %d,", h.before.Last.Index+1, h.after.After.Index, h.after.Epoch)
	case h.before.Epoch == 0:
		return fmt.Sprintf("entries up to %d of epoch %d,", h.after.After.Index, h.after.Epoch)
	}
	return fmt.Sprintf("entries after %d of epoch %d,", h.before.Last.Index, h.before.Epoch)
}

// findHoles returns the ranges of entries that the set lacks before its last one. created is when the cluster was
// created. The end of an epoch is always a hole, because a recovery cannot know the last changes before it.
func (l changeRanges) findHoles(created time.Time) (holes []hole) {
	if len(l) == 0 {
		return []hole{{gap: Gap{Since: created}}}
	}

	previous := ChangeRange{Last: audit.Link{Time: created}}
	for _, r := range l.join(len(l)) {
		isBeginning := r.After == audit.Link{} && previous.Epoch == 0
		if !isBeginning {
			until := cmp.Or(r.After.Time, r.Last.Time)
			holes = append(holes, hole{previous, r, Gap{}.during(previous.Last.Time, until)})
		}
		previous = r
	}
	return holes
}

// peekRange returns the range that a line of the time t proves. It does not decode the line, because a search
// passes all lines of masterd's files here. The boolean result is false if the line has no link.
func peekRange(t time.Time, text []byte) (r ChangeRange, ok bool) {
	// The line ends with the epoch, the index and the link. A quote inside a JSON string is escaped, and all values of
	// "before" and "after" are strings, so nothing else can look like these members.
	tail, ok := bytes.CutSuffix(text[max(0, len(text)-maxLinkText):], []byte("}}"))
	_, tail, _ = bytes.CutLast(tail, []byte(`,"epoch":`))
	epoch, tail, _ := bytes.Cut(tail, []byte(`,"index":`))
	index, tail, _ := bytes.Cut(tail, []byte(`,"follows":{"index":`))
	previous, previousTime, hasTime := bytes.Cut(tail, []byte(`,"time":`))

	parse := func(digits []byte) uint64 {
		n, err := strconv.ParseUint(string(digits), 10, 64)
		ok = ok && err == nil
		return n
	}
	if !ok || len(previous) == 0 || (hasTime && r.After.Time.UnmarshalJSON(previousTime) != nil) {
		return r, false
	}

	r.Epoch = parse(epoch)
	r.After.Index = parse(previous)
	r.Last = audit.Link{Index: parse(index), Time: t}
	return r, ok && r.After.Index < r.Last.Index
}

// maxLinkText is more than the length of the members "epoch", "index" and "follows" together.
const maxLinkText = 192

// findSkipped returns the empty range that the changes_skipped event l stands for.
func findSkipped(l *audit.Line) ChangeRange {
	end := audit.Link{Index: l.Index, Time: l.Time}
	return ChangeRange{l.Epoch, end, end}
}

// cleanRanges returns a bounded form of the ranges that a node has sent. It keeps empty ranges only for the master.
// Another node may have skipped only entries without events, which no later link of any log covers yet.
func cleanRanges(ranges []ChangeRange, node, master cluster.Name) []ChangeRange {
	ranges = slices.Clone(ranges[:min(len(ranges), maxRanges)])
	return slices.DeleteFunc(ranges, func(r ChangeRange) bool { return r.Epoch == 0 || (r.isEmpty() && node != master) })
}
