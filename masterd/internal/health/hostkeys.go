package health

import (
	"fmt"
	"strings"

	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// examineHostKeys reports host keys or a port that root has not accepted. The setting ssh_reach does
// not matter, because workstations use the roster's keys and ports, too.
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
