package state

import (
	"errors"
	"regexp"
	"sync"

	"rolekey/cluster"
	"rolekey/pki"
)

// adding finds the command for a new admission string in a hint.
var adding = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`-node add ([a-z0-9][a-z0-9.-]*)`) })

// Advise adapts the hint of a refused admission to this state. A node that is in the
// cluster can only be added with --readd, one that is not cannot be removed, and neither
// is possible for the master.
func (s *State) Advise(r pki.Record, refused error) error {
	var e *cluster.Error
	if !errors.As(refused, &e) || !adding().MatchString(e.Hint) {
		return refused
	}
	n := s.Node(r.Node)
	switch {
	case e.Code == cluster.CodeTokenUsed && n == nil:
		return e.WithHint("Make a new one on the master: gnt-node add %s", r.Name)
	case e.Code == cluster.CodeTokenUsed && n.UUID == s.Master:
		return e.WithHint("%s is the master. To make a machine another node, create a string for another name: gnt-node add NAME", n.Name)
	}
	return e.WithHint("%s", adding().ReplaceAllStringFunc(e.Hint, func(command string) string {
		name := adding().FindStringSubmatch(command)[1]
		if s.NodeByName(cluster.Name(name)) == nil {
			return command
		}
		return "-node add --readd " + name
	}))
}
