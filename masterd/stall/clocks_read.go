package stall

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/state"
)

// The code in clocks*.go reads and compares the voters' clocks. A master can get its maps signed only
// if its clock is close to the clocks of a majority of the voters. This code determines which nodes
// meet that condition.
//
// The readings are used to explain failures, to reject requests that cannot succeed, and to choose a
// new master. A reading never replaces a signature, so a node cannot extend its access by lying about
// its clock.

// ClockNodes calls the daemons of other candidates.
type ClockNodes interface {
	Clock(ctx context.Context, node cluster.NodeID) (time.Time, error)
	Alive(ctx context.Context, candidate cluster.NodeID) error
}

// ClockReader reads other nodes' clocks on behalf of the candidate Self.
type ClockReader struct {
	Nodes ClockNodes
	Self  cluster.NodeID
	Now   func() time.Time // the wall clock
	State *state.State
	Limit time.Duration // overall timeout for ReadClocks
}

// ClockReadings holds the clock readings of the candidates that have answered and whose masterd is running.
type ClockReadings struct {
	state     *state.State
	groups    [][]cluster.NodeID // voters of the current and next map; each group needs a majority
	allowance time.Duration
	readings  map[cluster.NodeID]clocks.Reading
	now       time.Time
}

// ReadClocks reads the clocks of the voters that must sign a change of the map. The parameters held
// and next are the current map and the next map, which may be the same. ReadClocks returns as soon
// as enough voters agree with the given master's clock.
func (r ClockReader) ReadClocks(ctx context.Context, master cluster.NodeID, held, next *candmap.Map) ClockReadings {
	s := ClockReadings{
		state:     r.State,
		now:       r.Now(),
		groups:    [][]cluster.NodeID{listVoters(held), listVoters(next)},
		allowance: clocks.FindAllowance(r.State.FeatureLevel, next.Lease()),
		readings:  map[cluster.NodeID]clocks.Reading{r.Self: {Node: r.State.NameOf(r.Self)}},
	}

	ctx, cancel := slack.WithTimeout(ctx, r.Limit)
	defer cancel()

	read := func(ctx context.Context, id cluster.NodeID) (clocks.Reading, error) {
		return r.readVoter(ctx, id, s.allowance)
	}
	for a := range task.Stream(ctx, s.listUnread(master), read) {
		if a.Err == nil {
			s.readings[a.Item] = a.Value
		}
		if s.isSupported(master) {
			break
		}
	}

	s.now = r.Now()
	return s
}

// readVoter reads the clock of voter id. It returns an error if the voter's masterd is not working,
// because such a voter cannot sign whatever its clock shows.
func (r ClockReader) readVoter(ctx context.Context, id cluster.NodeID, allowance time.Duration) (clocks.Reading, error) {
	var calls task.Fanout
	var dead error
	calls.Go(func() { dead = r.Nodes.Alive(ctx, id) })
	reading, err := r.ReadClock(ctx, id)
	if isUndecided := (reading.Offset.Abs() - allowance).Abs() <= reading.Error; err == nil && isUndecided {
		// The reading is too close to the limit to decide. A second one is more precise, because the
		// connection is already open.
		if again, err := r.ReadClock(ctx, id); err == nil {
			reading = again
		}
	}
	calls.Wait()
	return reading, errors.Join(err, dead)
}

// ReadClock asks one node for its time.
func (r ClockReader) ReadClock(ctx context.Context, id cluster.NodeID) (clocks.Reading, error) {
	began := time.Now()
	reported, err := r.Nodes.Clock(ctx, id)
	if err == nil && reported.IsZero() {
		err = errors.New("the node does not report its time")
	}
	return clocks.MakeReading(r.State.NameOf(id), reported, r.Now(), time.Since(began)), err
}

func listVoters(m *candmap.Map) (ids []cluster.NodeID) {
	for _, c := range m.Candidates {
		if c.Voter {
			ids = append(ids, c.UUID)
		}
	}
	return ids
}

func (s ClockReadings) hasReading(id cluster.NodeID) bool {
	_, ok := s.readings[id]
	return ok
}

// listUnread returns the nodes that have no clock reading. It considers all voters, and any further
// nodes in the parameter also.
func (s ClockReadings) listUnread(also ...cluster.NodeID) []cluster.NodeID {
	ids := append(slices.Concat(s.groups...), also...)
	slices.SortFunc(ids, state.CompareID)
	return slices.DeleteFunc(slices.Compact(ids), s.hasReading)
}

// hasMajorities reports whether, in each of s.groups, more than half of the voters satisfy the given
// predicate.
func (s ClockReadings) hasMajorities(holds func(cluster.NodeID) bool) bool {
	for _, group := range s.groups {
		if others := slices.DeleteFunc(slices.Clone(group), holds); 2*len(others) >= len(group) {
			return false
		}
	}
	return true
}

// firstYear is the earliest year that is valid in the timestamp of a map or beacon.
const firstYear = 2000

// isTooEarly reports whether the clock in r is so far in the past that no voter would sign its time,
// for example on a machine that has booted with a date in 1970.
func (s ClockReadings) isTooEarly(r clocks.Reading) bool {
	return s.now.Add(r.Offset+s.allowance).Year() < firstYear
}

func (s ClockReadings) isSupported(master cluster.NodeID) bool {
	return s.hasReading(master) && !s.isTooEarly(s.readings[master]) && s.hasMajorities(func(id cluster.NodeID) bool {
		return s.hasReading(id) && !s.readings[id].DiffersFrom(s.readings[master], s.allowance)
	})
}

// IsRefused reports whether the voters would refuse to sign for the given master. That is the case if a
// majority has answered, but too few voters agree with that master's clock.
func (s ClockReadings) IsRefused(master cluster.NodeID) bool {
	return s.hasReading(master) && s.hasMajorities(s.hasReading) && !s.isSupported(master)
}

// FindSuccessor returns a voter that could take over as master, because a majority of the voters agrees
// with its clock. It returns false if there is none.
func (s ClockReadings) FindSuccessor() (cluster.NodeID, bool) {
	for _, id := range s.groups[0] {
		if slices.Contains(s.groups[1], id) && s.isSupported(id) {
			return id, true
		}
	}
	return cluster.NodeID{}, false
}

// IsBlocked reports whether the clocks differ too much for the cluster to have a working master. That
// is the case if the voters would refuse to sign for the given master, and no other voter could take
// over.
func (s ClockReadings) IsBlocked(master cluster.NodeID) bool {
	if !s.IsRefused(master) {
		return false
	}
	_, found := s.FindSuccessor()
	return !found
}

// Describe returns a human-readable summary of the allowed clock difference, the clock readings, and
// the voters that did not answer.
func (s ClockReadings) Describe() string {
	c := clocks.Compare(slices.Collect(maps.Values(s.readings)), s.allowance)
	text := fmt.Sprintf("clocks may differ by %s", s.allowance)
	if slices.ContainsFunc(c.Readings, s.isTooEarly) {
		text += fmt.Sprintf(" and must show the year %d or later", firstYear)
	}

	text += ", but " + c.DescribeTimes(s.now)
	if n := len(c.Readings); n > 1 {
		first, last := c.Readings[0], c.Readings[n-1]
		text += fmt.Sprintf(" (%s is %s %s)", last.Node, clocks.FormatOffset(last.Offset-first.Offset), first.Node)
	}

	for _, id := range s.listUnread() {
		text += fmt.Sprintf("; %s does not answer", s.state.NameOf(id))
	}
	return text
}
