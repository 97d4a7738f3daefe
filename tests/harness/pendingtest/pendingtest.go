// Package pendingtest tells tests whether the daemons of a cluster have pending work.
package pendingtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/pending"
)

// Command is the shell command that prints the status of a node's daemons as JSON.
const Command = "noded status --json"

// status holds the fields of the output of "noded status --json" that this package needs.
type status struct {
	State   string
	Name    cluster.Name
	Master  cluster.Name
	Hash    string
	Pending []pending.Work
}

// CheckIdle returns nil if no daemon on the given nodes has pending work, and otherwise an error that
// describes the work. The callback must execute Command on a node and return the command's output.
// Machines that belong to no cluster are ignored.
//
// The nodes are queried one at a time, so work could move to a node that has already answered. To
// detect that, CheckIdle requires all nodes to hold the same map, and queries the master again at the
// end.
func CheckIdle[N any](nodes []N, run func(N) (string, error)) error {
	var first *status
	master := -1
	for i, n := range nodes {
		s, err := readIdle(n, run, first)
		if err != nil {
			return err
		}
		if s.State != "member" {
			continue
		}

		if first == nil {
			first = s
		}
		if s.Name == s.Master {
			master = i
		}
	}

	if first == nil {
		return nil
	}
	if master < 0 {
		return fmt.Errorf("the master, %q, is not among the nodes that answer", first.Master)
	}
	_, err := readIdle(nodes[master], run, first)
	return err
}

// readIdle fetches the status of a node. It returns an error if the node has pending work, or is a
// cluster member whose map differs from another node's. The parameter other is that other node's
// status, and may be nil.
func readIdle[N any](node N, run func(N) (string, error), other *status) (*status, error) {
	out, err := run(node)
	if err != nil {
		return nil, err
	}
	s := new(status)
	if err := json.Unmarshal([]byte(out), s); err != nil {
		return nil, fmt.Errorf("read %s: %w", Command, err)
	}

	switch {
	case len(s.Pending) > 0:
		return nil, fmt.Errorf("%s has pending work: %s", s.Name, describeWork(s.Pending))
	case s.State == "member" && other != nil && s.Hash != other.Hash:
		return nil, fmt.Errorf("%s holds map %.12s, and %s holds %.12s", s.Name, s.Hash, other.Name, other.Hash)
	}
	return s, nil
}

func describeWork(list []pending.Work) string {
	var texts []string
	for _, w := range list {
		words := slices.DeleteFunc([]string{string(w.Kind), string(w.Node), w.Problem}, func(s string) bool { return s == "" })
		texts = append(texts, strings.Join(words, ": "))
	}
	return strings.Join(texts, "; ")
}
