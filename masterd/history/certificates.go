package history

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// certsInLine is the maximum number of certificates that one event lists.
const certsInLine = 30

// DescribeCertificates returns the events for certificates that the node's services have received. serials maps the
// name of each grant to the serial number of its certificate.
func DescribeCertificates(node cluster.Name, serials map[string]grants.Serial) (list []audit.Event) {
	for names := range slices.Chunk(slices.Sorted(maps.Keys(serials)), certsInLine) {
		e := audit.Event{Act: audit.GrantsIssued, Target: string(node), After: audit.Values{}}
		for _, name := range names {
			e.After[name] = serials[name].String()
		}
		list = append(list, e)
	}
	return list
}

// describeIssue returns the events for the certificates that the command names. It returns none if the command
// has failed.
func describeIssue(c ops.Commit, b state.GrantIssue) []audit.Event {
	n := c.After.Node(c.Result.Node)
	if n == nil {
		return nil
	}

	serials := map[string]grants.Serial{}
	for _, name := range b.Grants {
		serials[name] = grants.SerialOf(n.UUID, n.Incarnation, b.Number, name)
	}

	list := DescribeCertificates(n.Name, serials)
	for i := range list {
		list[i].PeerNode = n.UUID
	}
	return list
}
