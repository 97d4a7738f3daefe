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

// Stamp is the map version and raft term that a master sends with a request to change a node. A node
// that knows a newer version or term refuses the request, so a former master can change nothing.
type Stamp struct {
	Version cluster.Version
	Term    uint64
}

// String formats the stamp as it appears in StampHeader: "epoch.version term".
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

// TermStore persists the newest Stamp under which this node has accepted a change. Both methods may be
// called concurrently.
//
// Raft terms are compared only within one map version, because a majority signs the map, whereas the
// term is just the master's claim. Otherwise one hostile master could send the highest possible term,
// and the nodes would never obey another master.
type TermStore interface {
	Highest() Stamp      // returns the stored stamp, or the zero Stamp if there is none
	Raise(s Stamp) error // stores s durably, unless it is not newer than the stored stamp
}

// StampError is returned when a node refuses a call because of the map version in the call's Stamp. The
// field Held is normally the version of the node's map. If the refusal is due to a newer Stamp that the
// node accepted earlier, Held is the version in that Stamp.
type StampError struct {
	Refusal *cluster.Error
	Held    cluster.Version
}

// Error implements error.
func (e *StampError) Error() string { return e.Refusal.Error() }

// Unwrap returns the refusal without the version.
func (e *StampError) Unwrap() error { return e.Refusal }

// isNodeBehind reports whether err means that the called node holds an older map than stamp.Version.
// Delivering the map to the node solves that.
func isNodeBehind(err error, stamp Stamp) bool {
	var se *StampError
	return errors.As(err, &se) && se.Refusal.Code == cluster.CodeConflict && stamp.Version.Newer(se.Held)
}

// check returns an error unless the node may accept a change with the stamp s. held is the version of
// the node's map, and highest is the newest stamp that it has accepted.
func (s Stamp) check(held cluster.Version, highest Stamp) error {
	switch {
	case held.Newer(s.Version):
		return &StampError{
			cluster.Errorf(cluster.CodeMapOlder,
				"the request was made under map %s, but this node holds the newer map %s", s.Version, held), held,
		}
	case highest.Version.Newer(s.Version):
		// The node has accepted a change under a newer map than it currently holds, so it must have
		// lost that map.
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

// WithStamp returns a context that makes mutating calls carry the stamp s. Use it when the calls are
// based on a particular map version. By default, the client uses its current map version, and term 0.
func WithStamp(ctx context.Context, s Stamp) context.Context {
	return context.WithValue(ctx, stampKey{}, s)
}
