package nodes

import (
	"context"
	"os"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

// warnOfOwnKey warns the user if the command depends on an SSH session that was opened with the key of
// the given node. Revoking that node's role will close the session.
func warnOfOwnKey(ctx context.Context, a *core.App, s core.Submission, node string) {
	own := a.ListSessionKeys(ctx)
	if len(own) == 0 {
		return
	}

	m := fetchMap(ctx, a)
	if m == nil {
		return
	}

	isOwn := func(line string) bool {
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
		return err == nil && slices.Contains(own, ssh.FingerprintSHA256(key))
	}
	holders := slices.DeleteFunc(m.Candidates, func(c wire.MapCandidate) bool { return !slices.ContainsFunc(c.SSH, isOwn) })

	from, _, _ := strings.Cut(os.Getenv("SSH_CONNECTION"), " ")
	for _, c := range holders {
		// If several candidates share the key, use the session's source address to tell which candidate
		// opened the session.
		isOrigin := len(holders) == 1 || c.Address.String() == from
		if isOrigin && c.Name != m.MasterName && (namesNode(node, c.Name) || node == c.UUID.String()) {
			s.WarnOfOwnConnection(a)
		}
	}
}
