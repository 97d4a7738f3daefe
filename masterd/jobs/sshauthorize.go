package jobs

import (
	"encoding/json"

	"rolekey/cluster"
)

// warnNotAsking names the nodes whose sshd does not ask noded, if this operation ordered that.
func (r *run) warnNotAsking(s Spread) {
	var op struct {
		Authorize cluster.SSHAuthorize `json:"ssh_authorize"`
	}
	if len(s.NotAsking) == 0 || r.op >= len(r.job.Ops) || json.Unmarshal(r.job.Ops[r.op], &op) != nil || op.Authorize != cluster.AuthorizeCommand {
		return
	}
	for _, text := range s.NotAsking {
		r.once(" - WARNING: " + text)
	}
}
