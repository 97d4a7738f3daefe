package health

import (
	"fmt"
	"strings"

	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// examineHostKeys returns a symptom if n has reported SSH host keys or an SSH port that the
// administrator has not accepted. This applies regardless of the ssh_reach setting, because
// workstations also use the host keys and ports in the roster.
func (f *Facts) examineHostKeys(n *state.Node) symptoms {
	p := n.PendingHostKeys
	if p == nil || !f.State.Params.SSHSetup {
		return nil
	}

	var fingerprints []string
	for _, k := range p.Keys {
		fingerprints = append(fingerprints, sshkeys.Fingerprint(k))
	}
	return symptoms{{ClassifyHostKeys(p), fmt.Sprintf("%s, port %d", strings.Join(fingerprints, ", "), p.Port)}}
}

// ClassifyHostKeys returns the condition of a node that has reported these host keys.
func ClassifyHostKeys(p *state.PendingHostKeys) Condition {
	if p.Rejected {
		return WrongHostKeys
	}
	return NewHostKeys
}
