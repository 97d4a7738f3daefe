package clusterwide

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// printReadiness prints the last section of "gnt-cluster status", which shows how well the cluster is
// prepared for an emergency.
func printReadiness(ctx context.Context, a *core.App, r *readiness.Report) {
	a.PrintData("")
	a.PrintData("Last backup:      %s", describeBackup(r.Backup))
	if r.EmergencyKey != nil {
		a.PrintData("Emergency key:    %s", describeEmergencyKey(r.EmergencyKey))
	}
	a.PrintData("Voters:           %d", r.Voters)
	a.PrintData("Recovery key:     %s", describeRecoveryKey(r.RecoveryKey))
	a.PrintFindings(ctx, a.Out, r.Notices)
}

func describeBackup(b readiness.Backup) string {
	switch {
	case b.State == readiness.None:
		return "none recorded"
	case b.Time.IsZero():
		return "unknown"
	}
	text := console.FormatTime(b.Time)
	if b.State != readiness.Current {
		text += ", outdated"
	}
	return strings.Join(appendNodes([]string{text}, "unknown", b.UnknownOn), "; ")
}

func describeEmergencyKey(k *readiness.EmergencyKey) string {
	parts := appendNodes(nil, "missing", k.MissingOn)
	parts = appendNodes(parts, "only an administrator's key", k.PersonalOn)
	parts = appendNodes(parts, "unknown", k.UnknownOn)
	return cmp.Or(strings.Join(parts, "; "), "on all nodes")
}

func appendNodes(parts []string, what string, nodes []cluster.Name) []string {
	switch len(nodes) {
	case 0:
		return parts
	case 1:
		return append(parts, fmt.Sprintf("%s on %s", what, nodes[0]))
	}
	return append(parts, fmt.Sprintf("%s on %d nodes", what, len(nodes)))
}

func describeRecoveryKey(k readiness.RecoveryKey) string {
	if k.State == readiness.None {
		return "none"
	}
	var names []string
	for _, r := range k.Recipients {
		name := cmp.Or(r.Person, r.Fingerprint, "a hidden key")
		if r.Revoked {
			name += " (revoked)"
		}
		names = append(names, name)
	}
	return "encrypted to " + cmp.Or(strings.Join(names, ", "), "unknown keys")
}
