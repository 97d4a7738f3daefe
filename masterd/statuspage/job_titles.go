package statuspage

import (
	"cmp"
	"strings"

	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// jobTitles holds the title of each job operation. "{}" is replaced with the name of the affected node
// or person.
var jobTitles = map[string]string{
	opcode.NodeSetParams:      "change {}",
	opcode.NodeAdd:            "add {}",
	opcode.NodeReadd:          "add {} again",
	opcode.NodeRemove:         "remove {}",
	opcode.NodeRename:         "rename {}",
	opcode.NodeRekey:          "give {} new keys",
	opcode.NodeAcceptHostKeys: "decide on the host keys of {}",
	opcode.TagsSet:            "add tags",
	opcode.TagsDel:            "remove tags",
	opcode.ClusterVerify:      "verify the cluster",
	opcode.ClusterSetParams:   "change the cluster's settings",
	opcode.ClusterRename:      "rename the cluster",
	opcode.ClusterRedistConf:  "send the map to all nodes",
	opcode.ClusterSSHKeys:     "replace the candidates' SSH keys",
	opcode.ClusterRenewCrypto: "renew keys and certificates",
	opcode.ClusterAdmin:       "change the access of {}",
	opcode.ClusterAdminApply:  "apply the team file",
	opcode.ClusterRenewDue:    "renew the certificates that are due",
	opcode.ClusterLock:        "change the locking of the candidates",
	opcode.ClusterGrants:      "deliver the grants",
}

// composeTitle returns a short description of what j does, such as "remove bob". If withPeople is
// false, it hides which person is changed, and how.
func composeTitle(j *state.Job, withPeople bool) string {
	var titles []string
	for _, op := range state.ParseRequests(j.Ops) {
		object := cmp.Or(op.Node, "a node")
		if opcode.ChangesPeople(op.ID) {
			if !withPeople {
				op = opcode.Request{ID: opcode.ClusterAdmin}
			}
			object = cmp.Or(op.Name, "a person")
		}

		title := strings.Replace(chooseTitle(&op), "{}", object, 1)
		if op.DryRun {
			title += " (dry run)"
		}
		titles = append(titles, title)
	}
	return safetext.Line(strings.Join(titles, ", "))
}

func chooseTitle(op *opcode.Request) string {
	switch {
	case op.ID == opcode.ClusterAdmin && op.Remove:
		return "remove {}"
	case op.ID == opcode.ClusterAdmin && op.New:
		return "add {}"
	case op.ID != opcode.NodeSetParams:
	case op.Offline != nil && *op.Offline:
		return "set {} offline"
	case op.Drained != nil && *op.Drained:
		return "drain {}"
	case op.Candidate != nil && *op.Candidate:
		return "promote {}"
	case op.Candidate != nil:
		return "demote {}"
	}
	return cmp.Or(jobTitles[op.ID], "change the cluster")
}
