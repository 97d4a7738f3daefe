package state

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Meta describes the origin of a command.
type Meta struct {
	Time      time.Time // current time by the leader's clock
	Actor     string
	Person    string // the person acting as Actor; empty if unknown
	Address   string // where the request came from; may be empty
	Reason    string // the caller's reason for the request; may be empty
	RequestID string

	// Running is the total time for which the cluster has had a master; see RunningTime.Total. Zero
	// leaves the state's value unchanged.
	Running time.Duration
}

// Result is the result of a command. It is the same on every replica.
type Result struct {
	Err        *cluster.Error  // set if the command was refused and changed nothing
	Version    cluster.Version // version of the new map, if the command made one
	Hash       cluster.Digest  // hash of the new map's payload
	JobID      int64           // ID of the job that was submitted or updated
	Node       cluster.NodeID  // the node that was changed or admitted
	Superseded []cluster.UUID  // IDs of the join tokens that a new token has replaced

	// InHistory is true if the command has succeeded and the cluster is then at LevelHistory or above. Every
	// candidate logs the events of such a command.
	InHistory bool
}

// Propose builds a command of the given kind for the state s, including the candidate map that results
// from it. The error is the *cluster.Error that Apply would return, or ErrOutdated.
func Propose(s *State, kind string, body any, meta Meta) (Command, error) {
	if err := FindPrecondition(body).checkState(s); err != nil {
		return Command{}, err
	}

	switch c := body.(type) {
	case JobSubmit:
		body = c.fitted(s, meta.Person)
	case RemainingDismiss:
		body = c.fitEntries(s)
	}
	raw, err := encodeBody(kind, body)
	if err != nil {
		return Command{}, cluster.Errorf(cluster.CodeBadFormat, "propose %s: %v", kind, err)
	}

	c := Command{
		V:         commandFormat,
		Kind:      kind,
		Time:      candmap.Stamp(meta.Time),
		Actor:     safetext.CutToValidUTF8(meta.Actor, MaxActor),
		RequestID: safetext.CutToValidUTF8(meta.RequestID, MaxRequestID),
		Body:      raw,
	}
	if s.FeatureLevel >= clocks.Level {
		c.Running = meta.Running
	}
	if s.FeatureLevel >= LevelHistory {
		c.setOrigin(meta)
	}

	d, cerr := s.step(c, nil)
	if cerr != nil {
		return Command{}, cerr
	}

	c.Map = d.payload
	if err := c.fitOrigin(); err != nil {
		return Command{}, asError(err)
	}
	return c, nil
}

// Apply returns the state after a command from the log entry with this index and term. If
// the command is refused, the state does not change, and the result contains the error.
func (s *State) Apply(c Command, index, term uint64) (*State, Result) {
	change := s.applyCommand(c, nil, index, term)
	return change.After, change.Result
}

// ApplyEntry decodes the data of a log entry and applies its command. The error is that of DecodeCommand. If the
// command is refused, the Change has the error, as for Apply.
func (s *State) ApplyEntry(data []byte, index, term uint64) (Change, error) {
	c, b, err := decodeEntry(data)
	if err != nil {
		return Change{}, err
	}
	return s.applyCommand(c, b, index, term), nil
}

// applyCommand applies c. b is its body, or nil if that is not decoded yet.
func (s *State) applyCommand(c Command, b body, index, term uint64) Change {
	change := Change{Before: s, After: s, Command: c, Index: index}
	d, err := s.step(c, b)
	if err != nil {
		change.Result.Err = err
		return change
	}

	if !bytes.Equal(c.Map, d.payload) {
		change.Result.Err = cluster.Errorf(cluster.CodeConflict,
			"%s at index %d was made for another state: it carries a map of %d bytes, this state yields one of %d",
			c.Kind, index, len(c.Map), len(d.payload)).WithHint("Another change came first. Try again.")
		return change
	}

	if d.next != nil {
		e := newEntry(d.next, d.payload, s.headMap, term)
		e.Recovery = d.proof
		d.State.Chain = extend(s.Chain, e)
		d.State.headMap, d.State.roster = d.next, d.nextRoster
		d.res.Version, d.res.Hash = e.Version, e.Hash
	}

	d.recordRevocations(s)
	if c.Kind == KindSetMaster || c.Kind == KindGenesis {
		d.State.MasterTerm = term
	}

	d.res.InHistory = d.FeatureLevel >= LevelHistory
	change.After = d.State
	change.Result = d.res
	change.body = d.body
	return change
}

// step applies a command to a copy of the state and derives the new map. b is the command's body, or nil if
// that is not decoded yet.
func (s *State) step(c Command, b body) (*draft, *cluster.Error) {
	if err := c.checkHead(); err != nil {
		return nil, asError(err)
	}
	if b == nil {
		var err error
		if b, err = decodeBody(c.Kind, c.Body); err != nil {
			return nil, asError(fmt.Errorf("%.40q: %w", c.Kind, err))
		}
	}

	if s.Founded() == (c.Kind == KindGenesis) {
		return nil, cluster.Errorf(cluster.CodeConflict, "%s: the cluster must be founded first, and only once", c.Kind)
	}
	if err := s.checkCommandLevel(b); err != nil {
		return nil, asError(fmt.Errorf("%s: %w", c.Kind, err))
	}
	if c.hasOrigin() && s.FeatureLevel < LevelHistory {
		return nil, conflict("%s: its person, address and reason need feature level %d", c.Kind, LevelHistory)
	}

	copied := *s
	d := &draft{State: &copied, body: b, now: c.Time, actor: c.Actor, requestID: c.RequestID, reason: c.Reason}
	d.advanceRunningTime(c.Running)
	d.limitCompletions()
	if err := b.apply(d); err != nil {
		return nil, asError(err)
	}

	d.startRunningDate()
	d.pruneDormant()
	if err := d.deriveMap(s); err != nil {
		return nil, asError(err)
	}

	if r, ok := b.(*RecoveryChange); ok {
		var err *cluster.Error
		if d.proof, err = r.proof(s, d.payload); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// draft is a state that a command is changing. Data that it shares with the old state
// must be copied before it is changed.
type draft struct {
	*State
	body             body // the command's body; nil in a recovery
	now              time.Time
	actor, requestID string
	reason           string
	ownNodes         bool // Nodes has been copied, and may be modified
	ownsGrants       bool // Grants has been copied, and may be modified
	remote           bool // the change is treated as a request over the remote API
	ownJobs          bool
	mapMayChange     bool // map or roster may have changed
	anew             bool // make a new map even if its content is unchanged
	res              Result

	// lostGrants describes the service certificates that the command revokes, by node name.
	lostGrants map[cluster.Name]LostGrant

	next       *candmap.Map
	nextRoster *candmap.Roster
	payload    []byte
	proof      []candmap.Signature // recovery keys' signatures, if the new map needs them
}

// deriveMap updates the parts of the state that depend on what the command has changed, and checks the
// result. It then derives the next candidate map. The new map is stored in d only if it differs in
// content from the current map, or if d.anew is set.
func (d *draft) deriveMap(before *State) error {
	if !d.mapMayChange {
		return nil
	}
	if err := d.checkGanetiConflicts(before); err != nil {
		return err
	}

	d.followHoldings(before)
	d.followLostMarks()
	d.releaseGrants(before)
	d.followFacts(before)
	d.followOverrides()
	if err := d.followGrants(before); err != nil {
		return err
	}
	d.followKeptFiles(before)
	d.pruneRecovered()

	if err := d.checkNamedNodes(before); err != nil {
		return err
	}

	d.markScopeNodes()
	if err := d.check(); err != nil {
		return cluster.Errorf(cluster.CodeConflict, "%v", err)
	}
	if err := CheckRoomForAccess(before, d.State); err != nil {
		return err
	}

	m, roster, err := Derive(d.State, d.now)
	if err != nil {
		return err
	}

	if before.headMap != nil {
		if same, err := hasSameContent(m, before.headMap); err != nil || (same && !d.anew) {
			return err
		}

		// If the previous map is dated slightly ahead of the new map, give the new map the same date.
		// Small differences between clocks then do not make the dates decrease. A larger difference
		// means that the previous date came from a wrong clock. Such a date is not reused, because no
		// voter would sign the new map before that date. If d.anew is set, the new map is meant to
		// correct the date, so only candmap.MaxSkew is tolerated.
		slight := clocks.FindAllowance(before.FeatureLevel, m.Lease())
		if d.anew {
			slight = candmap.MaxSkew
		}
		if ahead := before.headMap.Issued.Sub(m.Issued); ahead > 0 && ahead <= slight {
			m.Issued = before.headMap.Issued
		}
	}

	payload, err := m.Encode()
	if err != nil {
		return err
	}

	d.next = m
	d.nextRoster = roster
	d.payload = payload
	return nil
}

// node replaces the node id in the draft with a copy that the caller may modify, and returns the copy.
// It updates the node's modification time and serial number.
func (d *draft) node(id cluster.NodeID) (*Node, error) {
	n := d.Nodes[id]
	if n == nil {
		if t, ok := d.WasRemoved(id); ok {
			return nil, cluster.Errorf(cluster.CodeNotFound, "node %s was removed from the cluster at %s", t.Name, t.Removed.Format(time.RFC3339))
		}
		return nil, cluster.Errorf(cluster.CodeNotFound, "node %s is not in the cluster", id)
	}

	c := *n
	c.MTime = d.now
	c.Serial = n.Serial + 1
	d.putNode(&c)
	d.res.Node = id
	return &c, nil
}

func (d *draft) putNode(n *Node) {
	if !d.ownNodes {
		d.Nodes = maps.Clone(d.Nodes)
		d.ownNodes = true
	}
	d.Nodes[n.UUID] = n
	d.mapMayChange = true
}

func (d *draft) putJob(j *Job) {
	if !d.ownJobs {
		d.Jobs = maps.Clone(d.Jobs)
		d.ownJobs = true
	}
	d.Jobs[j.ID] = j
	d.index.put(j)
}

// dropJob removes a job that has ended.
func (d *draft) dropJob(id int64) {
	if !d.ownJobs {
		d.Jobs = maps.Clone(d.Jobs)
		d.ownJobs = true
	}
	delete(d.Jobs, id)
	d.index.ended = withoutID(d.index.ended, id)
}

// asError converts an error of this package to a *cluster.Error.
func asError(err error) *cluster.Error {
	var e *cluster.Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.Is(err, ErrUnknownCommand):
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "%v", err)
	default:
		return cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
}

func conflict(format string, args ...any) *cluster.Error {
	return cluster.Errorf(cluster.CodeConflict, format, args...)
}

func badFormat(format string, args ...any) *cluster.Error {
	return cluster.Errorf(cluster.CodeBadFormat, format, args...)
}
