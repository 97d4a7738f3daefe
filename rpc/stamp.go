package rpc

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"rolekey/cluster"
)

// StampHeader is the header with the Stamp of a mutating call.
const StampHeader = "Rolekey-Stamp"

const maxStamp = 64

// Stamp has the map and the raft term by which a master orders a change. A node
// that knows newer ones refuses the order, so a former master can change nothing.
type Stamp struct {
	Version cluster.Version
	Term    uint64
}

// String returns the form of the header: "epoch.version term".
func (s Stamp) String() string {
	return s.Version.String() + " " + strconv.FormatUint(s.Term, 10)
}

// ParseStamp reads the form that String returns.
func ParseStamp(text string) (Stamp, error) {
	bad := cluster.Errorf(cluster.CodeBadFormat, "a call that changes the node needs a valid header %s", StampHeader)
	if len(text) > maxStamp {
		return Stamp{}, bad
	}
	v, t, ok := strings.Cut(text, " ")
	version, err1 := cluster.ParseVersion(v)
	term, err2 := strconv.ParseUint(t, 10, 64)
	s := Stamp{version, term}
	if !ok || err1 != nil || err2 != nil || s.String() != text {
		return Stamp{}, bad
	}
	return s, nil
}

// Newer reports whether s has a newer map than t, or a higher term under the same
// map.
func (s Stamp) Newer(t Stamp) bool {
	return cmp.Or(s.Version.Compare(t.Version), cmp.Compare(s.Term, t.Term)) > 0
}

// TermStore stores the newest stamp that this node obeyed, also across restarts.
// Both methods may be called concurrently.
//
// A term counts only together with its map, because a majority signs the map, but
// only the master names the term. Otherwise one hostile master could send the
// highest possible term, and the nodes would obey no other master again.
type TermStore interface {
	Highest() Stamp      // zero: none
	Raise(s Stamp) error // durable when it returns; ignores what is not newer
}

// StampError is the refusal of a stamp that names another map than the node holds.
// It has the version of that map.
type StampError struct {
	Refusal *cluster.Error
	Held    cluster.Version
}

// Error implements error.
func (e *StampError) Error() string { return e.Refusal.Error() }

// Unwrap returns the refusal without the version.
func (e *StampError) Unwrap() error { return e.Refusal }

// isNodeBehind reports whether err says that the node holds an older map than the stamp
// names. Delivering the map solves that.
func isNodeBehind(err error, stamp Stamp) bool {
	var se *StampError
	return errors.As(err, &se) && se.Refusal.Code == cluster.CodeConflict && stamp.Version.Newer(se.Held)
}

// check returns an error unless the node may obey the stamp.
func (s Stamp) check(held cluster.Version, highest Stamp) error {
	switch {
	case held.Newer(s.Version):
		return &StampError{
			cluster.Errorf(cluster.CodeMapOlder,
				"the request was made under map %s, but this node holds the newer map %s", s.Version, held), held,
		}
	case highest.Version.Newer(s.Version): // the node lost the map by which it obeyed
		return &StampError{
			cluster.Errorf(cluster.CodeMapOlder,
				"the request was made under map %s, but this node has obeyed one made under map %s", s.Version, highest.Version),
			highest.Version,
		}
	case s.Version.Newer(held):
		return &StampError{cluster.Errorf(cluster.CodeConflict, "the request was made under map %s, but this node still holds map %s", s.Version, held).
			WithHint("deliver the map, then repeat the call"), held}
	case highest.Newer(s):
		return cluster.Errorf(cluster.CodeTermOlder,
			"the request is from term %d, but this node has obeyed one from term %d under the same map", s.Term, highest.Term).
			WithHint("a master was elected since then")
	}
	return nil
}

type stampKey struct{}

// WithStamp sets the stamp of mutating calls that are made with the context. A
// caller that acts by a particular map uses it; otherwise the client chooses the
// stamp.
func WithStamp(ctx context.Context, s Stamp) context.Context {
	return context.WithValue(ctx, stampKey{}, s)
}
