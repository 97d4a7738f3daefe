// Package pendingtest tells tests whether the daemons of a cluster have pending work.
package pendingtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/pending"
)

// Command prints the status of a node's daemons.
const Command = "noded status --json"

// status is the part of Command's output that is read.
type status struct {
	State   string
	Name    cluster.Name
	Master  cluster.Name
	Hash    string
	Pending []pending.Work
}

// CheckIdle returns nil if the daemons of the nodes have no pending work, and otherwise says what
// they wait for. run runs Command on a node. Machines that are in no cluster are left out.
//
// The nodes answer one after another, and work passes between them. So all must hold the same map,
// and the master is asked once more at the end.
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

// readIdle returns the status of a node that has no pending work, and the same map as other.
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
