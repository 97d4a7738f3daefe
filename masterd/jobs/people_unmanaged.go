package jobs

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// lineDisabler asks nodes to comment out authorized_keys lines that Rolekey did not write and that
// contain revoked keys.
type lineDisabler struct {
	nodes  engine.Nodes
	keys   revokedKeys
	dry    bool
	proofs func() map[string][][]byte
}

func newLineDisabler(nodes engine.Nodes, s *state.State, keys revokedKeys, dry bool) lineDisabler {
	proofs := sync.OnceValue(func() map[string][][]byte { return findProofs(s.Chain, keys.all) })
	return lineDisabler{nodes, keys, dry, proofs}
}

// disableLines asks one node to comment out its unmanaged lines with revoked keys. A node skips a key
// that it has never seen in a map. In that case the request is repeated with the maps that prove the
// revocation. Maps are large, so the first request does not include them.
func (d lineDisabler) disableLines(ctx context.Context, node cluster.NodeID) (closingResult, error) {
	keys := d.keys.listOn(node)
	reply, err := d.nodes.DisableLines(ctx, node, rpc.DisableLinesRequest{Keys: keys, DryRun: d.dry})

	for _, key := range keys {
		isSkipped := func(l rpc.DisabledLine) bool { return l.Skipped != "" && sshkeys.Fingerprint(l.Key) == key }
		if err != nil || !slices.ContainsFunc(reply.Lines, isSkipped) || d.proofs()[key] == nil {
			continue
		}

		var again rpc.DisableLinesReply
		if again, err = d.nodes.DisableLines(ctx, node, rpc.DisableLinesRequest{Keys: []string{key}, Maps: d.proofs()[key], DryRun: d.dry}); err == nil {
			reply.Lines = slices.DeleteFunc(reply.Lines, func(l rpc.DisabledLine) bool { return isSkipped(l) || containsLine(again.Lines, l) })
			reply.Lines = append(reply.Lines, again.Lines...)
			reply.Problems = append(reply.Problems, again.Problems...)
		}
	}

	return describeLines(reply), err
}

func containsLine(lines []rpc.DisabledLine, l rpc.DisabledLine) bool {
	return slices.ContainsFunc(lines, func(o rpc.DisabledLine) bool { return o.File == l.File && o.Line == l.Line })
}

func describeLines(reply rpc.DisableLinesReply) closingResult {
	c := closingResult{problems: slices.Compact(reply.Problems)}
	for _, l := range reply.Lines {
		place := fmt.Sprintf("line %d of %.200q", l.Line, l.File)
		if l.Skipped != "" {
			c.items = append(c.items, [2]string{opcode.ResultLineSkipped, place + ": " + l.Skipped})
			continue
		}
		c.items = append(c.items, [2]string{opcode.ResultLineDisabled, place + ", key " + sshkeys.Fingerprint(l.Key)})
		c.done++
	}
	return c
}

// findProofs returns a proof of revocation for each given key fingerprint. A proof is a list of encoded
// maps: the newest map that lists the key, followed by all later maps. A key is omitted if the given
// chain lacks any of these maps.
func findProofs(chain []state.ChainEntry, keys []string) map[string][][]byte {
	proofs := map[string][][]byte{}
	var payloads [][]byte
	var later *candmap.Map
	for _, e := range slices.Backward(chain) {
		m, err := candmap.DecodeMap(e.Payload)
		if err != nil || (later != nil && later.Previous != e.Hash) {
			break
		}

		payloads = append([][]byte{e.Payload}, payloads...)
		later = m

		for _, p := range m.ListAllPeople() {
			for _, k := range p.SSH {
				if key := sshkeys.Fingerprint(k); slices.Contains(keys, key) && proofs[key] == nil {
					proofs[key] = payloads
				}
			}
		}
	}
	return proofs
}
