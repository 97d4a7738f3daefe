// Package leavetext has the words that `noded leave` and `gnt-cluster destroy` share: what becomes
// of root's SSH keys.
package leavetext

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"rolekey/internal/safetext"
	"rolekey/rpc"
)

// The option that deletes the keys of the administrators, and its help.
const (
	Option     = "delete-admin-keys"
	OptionHelp = "delete the SSH keys of the administrators even if root has no other key"
)

// Help is a paragraph for the help of both commands.
const Help = `If root has no other SSH key without restrictions, the keys of the cluster's
administrators stay in authorized_keys until they expire, and the command lists them.
--delete-admin-keys deletes them.`

// Warning returns lines that say how root can still log in. It is empty if root has a key of its own.
func Warning(r rpc.LeaveReply) string {
	if !r.NoOwnKey {
		return ""
	}
	file := safetext.Line(cmp.Or(r.File, "root's authorized_keys"))
	if len(r.Kept) == 0 {
		return "Warning: root has no unrestricted SSH key on this machine. Add one to " + file + " before you log out.\n"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "Warning: root has no other unrestricted SSH key, so those of the administrators stay in %s:\n", file)
	for _, k := range r.Kept {
		fmt.Fprintf(&b, "  %s\n", safetext.Line(describeKey(k)))
	}
	b.WriteString("The cluster cannot revoke them. Add a key of your own before they expire, then delete them:\n")
	b.WriteString("  noded leave --yes --delete-admin-keys\n")
	return b.String()
}

func describeKey(k rpc.KeptKey) string {
	text := k.Name + " " + k.Fingerprint
	if k.From != "" {
		text += " from " + k.From
	}
	return text + " until " + k.Until.UTC().Format(time.RFC3339)
}
