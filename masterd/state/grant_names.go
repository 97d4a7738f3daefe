package state

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// DescribeMissingNodes returns a message for each selector "node:NAME" in the grants file that matches
// no node, as happens after a rename or a removal.
func (s *State) DescribeMissingNodes() (lines []string) {
	if s.Grants == nil {
		return nil
	}
	for _, g := range s.Grants.Config.Grants {
		for _, to := range g.To {
			if name, ok := strings.CutPrefix(to, grants.ToNode); ok && s.NodeByName(cluster.Name(name)) == nil {
				lines = append(lines, fmt.Sprintf("grant %s is for %s, and no node has that name", g.Name, to))
			}
		}
	}
	return lines
}
