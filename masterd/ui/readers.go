package ui

import (
	"slices"
	"strings"

	"rolekey/internal/remaining"
)

// ForReaders returns what callers without the permission admin may see. It leaves out every
// text that can name a person, their keys or their dates.
func (s *Status) ForReaders() *Status {
	out := *s
	out.People = nil
	out.Audit = nil
	out.Connections = nil
	out.Nodes = censorEach(s.Nodes, func(n *Node) { n.Problem = "" })
	out.Jobs = censorEach(s.Jobs, s.censorJob)
	out.Remaining = censorEach(s.Remaining, func(r *Remaining) {
		*r = Remaining{Level: r.Level, Holder: remaining.Holder{Kind: r.Holder.Kind}, Credential: r.Credential, Node: r.Node, Reason: r.Reason}
	})
	out.showVerdict(s.public)
	return &out
}

// censorEach returns a copy of a list, with each element changed.
func censorEach[T any](list []T, censor func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		censor(&list[i])
	}
	return list
}

// censorJob keeps what an operation is about only if that is a node.
func (s *Status) censorJob(j *Job) {
	op, about, _ := strings.Cut(j.What, "(")
	if !slices.ContainsFunc(s.Nodes, func(n Node) bool { return about == string(n.Name)+")" }) {
		j.What = op
	}
	j.Title, j.Text = j.publicTitle, ""
	j.Waiting = censorEach(j.Waiting, func(w *Waiting) { w.Why = "" })
}
