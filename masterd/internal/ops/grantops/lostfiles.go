package grantops

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/grants"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// WarnOfLostFiles names the nodes on which a command destroys files of grants that a recovery did
// not know, and those that keep files in spite of it. It asks no node, so that it delays no revocation.
func WarnOfLostFiles(r *engine.Run, command func() (kind string, body any)) {
	s := r.State()
	if s.Head().Version.Epoch == 1 || !slices.ContainsFunc(s.SortedNodes(), s.HasUnknownFiles) {
		return
	}
	next := r.SimulateCommand(command())
	warnOfKeptFiles(r, s, next)
	for _, n := range s.ListLosingFiles(next) {
		r.LogOnce(fmt.Sprintf("%s%s deletes or overwrites the files of %s. Since the recovery, it may have the only copy of a newer secret, in /var/lib/rolekey/grants",
			opcode.LostFilesMark, n.Name, describeGrants(s.GrantsOf(n.UUID))))
	}
}

func warnOfKeptFiles(r *engine.Run, s, next *state.State) {
	for _, n := range next.SortedNodes() {
		old := s.Node(n.UUID)
		if next.KeepsRevokedFiles(n) && (!old.KeepsRevoked || len(next.GrantsOf(n.UUID).Items) < len(s.GrantsOf(n.UUID).Items)) {
			r.LogOnce(fmt.Sprintf(" - WARNING: Node %s keeps the files of all its grants, also of those that it loses: since the recovery, it may have the only copy of a newer secret. To delete them: gnt-cluster grants confirm %s",
				n.Name, n.Name))
		}
	}
}

func describeGrants(l *grants.List) string {
	const unknown = "any grant that a newer map gave it"
	var names []string
	for _, item := range l.Items[:min(len(l.Items), engine.MaxNamed)] {
		names = append(names, item.Name)
	}
	if more := len(l.Items) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	if len(names) == 0 {
		return unknown
	}
	return "its grants " + strings.Join(names, ", ") + ", and of " + unknown
}
