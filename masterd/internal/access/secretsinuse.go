package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
)

// A new value does not end the entry of a secret that a former candidate knows. The state records the
// units that had the known value, and the master removes each node from that record when the node has
// reported that its unit has nothing left to load.

func (in Input) listReplacedSecrets() []state.ReplacedSecret {
	if in.State.Grants == nil {
		return nil
	}
	return in.State.Grants.Replaced
}

// isOnline reports whether a node is a member that is not set offline.
func (in Input) isOnline(id cluster.NodeID) bool {
	n := in.State.Node(id)
	return n != nil && !n.Flags.Offline
}

// judgeSecretUse says whether a unit on a node still runs with a replaced secret.
func (in Input) judgeSecretUse(id cluster.NodeID, unit string) restarts.Loading {
	if in.State.Node(id) == nil {
		return restarts.LoadingDone
	}
	if !in.isOnline(id) {
		return restarts.LoadingUndecided
	}

	list := in.State.GrantsOf(id)
	heard := in.Nodes[id].Services
	loading, isJudged := heard.Secrets[unit]
	switch {
	case heard.List == list.Digest() && (isJudged || heard.Follows):
		return loading
	case slices.ContainsFunc(list.Items, func(i *grants.Item) bool { return i.Unit() == unit }):
		return restarts.LoadingUndelivered
	}
	return restarts.LoadingUndecided
}

// groupSecretUsers returns the names of the nodes whose unit runs with a replaced secret, by the cause.
func (in Input) groupSecretUsers(r state.ReplacedSecret) map[restarts.Loading][]string {
	users := map[restarts.Loading][]string{}
	for _, id := range r.Nodes {
		if loading := in.judgeSecretUse(id, r.Unit); loading.KeepsFormerFiles() {
			users[loading] = append(users[loading], string(in.State.NameOf(id)))
		}
	}
	return users
}

// secretUseCauses has the text for each cause, the most urgent first.
var secretUseCauses = []struct {
	loading restarts.Loading
	text    string
}{
	{restarts.LoadingFailed, "still runs with the earlier value, because its reload or restart has failed"},
	{restarts.LoadingBlocked, "still runs with the earlier value, because its restart is blocked"},
	{restarts.LoadingDue, "runs with the earlier value until its reload or restart"},
	{restarts.LoadingUndelivered, "may run with the earlier value, because the node has not confirmed the new one"},
}

// addSecretsInUse lists the replaced secrets with which units still run.
func (in Input) addSecretsInUse(out entries) {
	for _, r := range in.listReplacedSecrets() {
		users := in.groupSecretUsers(r)
		for _, cause := range secretUseCauses {
			names := users[cause.loading]
			if len(names) == 0 {
				continue
			}
			slices.Sort(names)

			remedy := finding.RunInCluster("gnt-cluster grants status").WithCondition("to see what the unit waits for")
			if cause.loading == restarts.LoadingBlocked {
				remedy = restarts.AdviseOverride(r.Unit)
			}

			f := describeKnownSecret(r.Secret, r.Exposed, remedy)
			f.detail = r.Unit + " on " + safetext.JoinItems(names, maxDetails, ", ") + " " + cause.text
			out.add(f)
		}
	}
}

// listEndedSecretUses returns the nodes that the records of replaced secrets need not name any longer.
func (in Input) listEndedSecretUses() (ended []remaining.SecretUse) {
	for _, r := range in.listReplacedSecrets() {
		use := r.SecretUse
		use.Nodes = slices.DeleteFunc(slices.Clone(r.Nodes), func(id cluster.NodeID) bool {
			return in.judgeSecretUse(id, r.Unit) != restarts.LoadingDone
		})
		if len(use.Nodes) > 0 {
			ended = append(ended, use)
		}
	}
	return ended
}
