package nodes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"rolekey/tools/internal/output"
)

// listOverview describes a node for a terminal: its health first, and no keys or digests.
func (r nodeReport) listOverview() []output.Item {
	n, d := r.Node, r.Details
	var s nodeState
	problems := slices.Clone(d.Pending)
	if r.Error != "" || json.Unmarshal(r.State, &s) != nil {
		problems = append(problems, cmp.Or(r.Error, "its answer is not understood"))
	}
	problems = append(problems, s.Problems...)
	for _, key := range s.Foreign {
		problems = append(problems, "key of a former candidate: "+key)
	}
	if s.MasterAddress != nil && s.MasterAddress.Problem != "" {
		problems = append(problems, s.MasterAddress.Problem)
	}
	out := []output.Item{{Key: "Node name", Value: string(n.Name)}, {Key: "health", Value: cmp.Or(string(n.Health), "not known")}}
	if len(problems) > 0 {
		out = append(out, output.Item{Key: "needs attention", Value: problems})
	}
	if d.PendingHostKeys != nil {
		out = append(out, output.Item{Key: "pending ssh host keys", Value: pendingHostKeys(d.PendingHostKeys)})
	}
	if s.SSHAccount != "" {
		out = append(out, output.Item{Key: "ssh account", Value: s.SSHAccount})
	}
	return append(out, []output.Item{
		{Key: "role", Value: r.describeRole()},
		{Key: "addresses", Value: strings.Join(formatAddressList(n.Addresses), ", ")},
		{Key: "tags", Value: cmp.Or(strings.Join(n.Tags, ", "), "none")},
		{Key: "isolation", Value: describeIsolation(d)},
		{Key: "last contact", Value: output.FormatTimeOr(d.LastContact, "none")},
		{Key: "map confirmed", Value: fmt.Sprintf("%s (newest: %d.%d)", formatMapVersion(n), d.HeadEpoch, d.HeadVersion)},
		{Key: "software", Value: cmp.Or(s.Software, "not known")},
		{Key: "certificates", Value: r.listRenewals()},
	}...)
}

func (r nodeReport) describeRole() string {
	text := r.RoleName.String()
	if r.Voter {
		text += ", voter"
	}
	if r.Locked {
		text += ", locked"
	}
	if !r.MasterCapable {
		text += ", not master capable"
	}
	if r.Details.WasScoped {
		text += ", is or was in a scope"
	}
	return text
}

func (r nodeReport) listRenewals() (items []output.Item) {
	for _, c := range r.Details.Certificates {
		items = append(items, output.Item{Key: c.Kind, Value: "renewal due " + output.FormatTime(c.RenewAt)})
	}
	return items
}
