package people

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

// findRemovedPerson returns the former administrator whom a comment of the key seems to name, or nil.
func findRemovedPerson(k wire.FoundKey, removed []wire.Revocation) *wire.Revocation {
	for _, l := range k.Lines {
		word, _, _ := strings.Cut(l.Comment, " ")
		guess := guessName(l.Comment, k.Fingerprint)
		isNamed := func(p wire.Revocation) bool {
			return strings.EqualFold(p.Holder.Name, guess) || strings.EqualFold(p.Holder.Name, word)
		}
		if i := slices.IndexFunc(removed, isNamed); i >= 0 {
			return &removed[i]
		}
	}
	return nil
}

// describeRevoked says whose key it was, and how to disable its lines. Both are empty unless the
// key is revoked, or seems to belong to a person who was removed.
func describeRevoked(k wire.FoundKey, r wire.FoundKeys) (whose, disable string) {
	const byHand = "delete the lines on the nodes"
	if k.Revoked == nil {
		p := findRemovedPerson(k, r.Removed)
		if p == nil || k.Administrator != "" || k.Node != "" || isEmergencyKey(k) {
			return "", ""
		}
		whose = fmt.Sprintf("by its comment %s, who was REMOVED at %s; the cluster has no record of this key", p.Holder.Name, output.FormatTime(p.Time))
		return whose, "if it is that person's key, " + byHand
	}
	holder, at := k.Revoked.Holder, output.FormatTime(k.Revoked.Time)
	switch name := sanitizeName(holder.Name); {
	case holder.Kind != remaining.Person:
		return fmt.Sprintf("%s %s; the key was REVOKED at %s", holder.Kind, holder.Name, at), byHand
	case slices.Contains(r.Administrators, holder.Name): // admin remove would take the person's other keys
		return fmt.Sprintf("%s, an administrator; the key was REVOKED at %s", holder.Name, at), "gnt-cluster admin modify " + name + " --unmanaged-too"
	default:
		return fmt.Sprintf("%s, who is REMOVED; the key was revoked at %s", holder.Name, at), "gnt-cluster admin remove " + name + " --unmanaged-too"
	}
}
