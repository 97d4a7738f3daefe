// Package voterclocks reads the clocks of the voters, and says for which of them a majority would sign.
//
// Readings explain failures, refuse requests that cannot work, and choose a successor. They never
// stand in for a signature, so a node that lies about its clock gains no time.
package voterclocks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/state"
)

// Nodes calls the daemons of other candidates.
type Nodes interface {
	Clock(ctx context.Context, node cluster.NodeID) (time.Time, error)
	Alive(ctx context.Context, candidate cluster.NodeID) error
}

// Reader reads clocks on behalf of one candidate.
type Reader struct {
	Nodes Nodes
	Self  cluster.NodeID
	Now   func() time.Time // the wall clock
	State *state.State
	Limit time.Duration // for all answers
}

// Survey holds the clocks of the candidates that have answered, and whose masterd runs.
type Survey struct {
	state     *state.State
	groups    [][]cluster.NodeID // a majority of each must sign
	allowance time.Duration
	readings  map[cluster.NodeID]clocks.Reading
	now       time.Time
}

// ReadClocks asks the voters who must sign for the step from the map held to the map next, which may
// be the same. It returns as soon as enough of them agree with the clock of master.
func (r Reader) ReadClocks(ctx context.Context, master cluster.NodeID, held, next *candmap.Map) Survey {
	s := Survey{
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

// readVoter fails if the voter's masterd does not work, because then its clock helps nobody.
func (r Reader) readVoter(ctx context.Context, id cluster.NodeID, allowance time.Duration) (clocks.Reading, error) {
	var calls task.Fanout
	var dead error
	calls.Go(func() { dead = r.Nodes.Alive(ctx, id) })
	reading, err := r.ReadClock(ctx, id)
	if isUndecided := (reading.Offset.Abs() - allowance).Abs() <= reading.Error; err == nil && isUndecided {
		if again, err := r.ReadClock(ctx, id); err == nil { // more exact, since the connection is open
			reading = again
		}
	}
	calls.Wait()
	return reading, errors.Join(err, dead)
}

// ReadClock asks one node for its time.
func (r Reader) ReadClock(ctx context.Context, id cluster.NodeID) (clocks.Reading, error) {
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

func (s Survey) hasReading(id cluster.NodeID) bool {
	_, ok := s.readings[id]
	return ok
}

// listUnread returns those of the voters, and of the nodes in also, whose clocks are not known.
func (s Survey) listUnread(also ...cluster.NodeID) []cluster.NodeID {
	ids := append(slices.Concat(s.groups...), also...)
	slices.SortFunc(ids, state.CompareID)
	return slices.DeleteFunc(slices.Compact(ids), s.hasReading)
}

// hasMajorities reports whether a condition holds for more than half of each group.
func (s Survey) hasMajorities(holds func(cluster.NodeID) bool) bool {
	for _, group := range s.groups {
		if others := slices.DeleteFunc(slices.Clone(group), holds); 2*len(others) >= len(group) {
			return false
		}
	}
	return true
}

// firstYear is the earliest that a map or a beacon can have.
const firstYear = 2000

// isTooEarly reports whether no voter would sign what a clock shows, as after a start in 1970.
func (s Survey) isTooEarly(r clocks.Reading) bool {
	return s.now.Add(r.Offset+s.allowance).Year() < firstYear
}

func (s Survey) isSupported(master cluster.NodeID) bool {
	return s.hasReading(master) && !s.isTooEarly(s.readings[master]) && s.hasMajorities(func(id cluster.NodeID) bool {
		return s.hasReading(id) && !s.readings[id].DiffersFrom(s.readings[master], s.allowance)
	})
}

// IsRefused reports whether enough voters have answered, and too few agree with a node's clock.
func (s Survey) IsRefused(master cluster.NodeID) bool {
	return s.hasReading(master) && s.hasMajorities(s.hasReading) && !s.isSupported(master)
}

// FindSuccessor returns a voter with whose clock enough voters agree.
func (s Survey) FindSuccessor() (cluster.NodeID, bool) {
	for _, id := range s.groups[0] {
		if slices.Contains(s.groups[1], id) && s.isSupported(id) {
			return id, true
		}
	}
	return cluster.NodeID{}, false
}

// IsBlocked reports whether the clocks keep a node from working as master, and every other voter, too.
func (s Survey) IsBlocked(master cluster.NodeID) bool {
	if !s.IsRefused(master) {
		return false
	}
	_, found := s.FindSuccessor()
	return !found
}

// Describe gives the limit and the readings, and names the voters that did not answer.
func (s Survey) Describe() string {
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
