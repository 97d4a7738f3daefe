package reach

import (
	"context"
	"errors"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/internal/keysearch"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// probeOwnSSHD offers this machine's sshd a new key, and then the keys of candidates that it must refuse.
func (r *Reach) probeOwnSSHD(ctx context.Context, req rpc.OwnSSHDProbe) *rpc.OwnSSHDResult {
	v := r.cfg.View()
	if v.Map == nil || v.Roster == nil || v.Roster.Node(r.cfg.Self.Node) == nil {
		return &rpc.OwnSSHDResult{Stranger: rpc.LoginUndecided, Error: "this node's roster does not list it"}
	}
	bait, err := sshprobe.NewBaitOf(v.Roster.SSH().KeySpec())
	if err != nil {
		return &rpc.OwnSSHDResult{Stranger: rpc.LoginUndecided, Error: sshprobe.OneLine(err)}
	}
	forbidden, owners := listForbiddenKeys(v.Map.Map, req.KeysOf)
	keys := append([]cluster.SSHKey{sshkeys.KeyOf(bait.PublicKey())}, forbidden...)
	accepted, err := keysearch.OfferAtPort(ctx, r.cfg.SSHD, v.Roster.Node(r.cfg.Self.Node).Ports.SSH, keys)
	return readOffers(accepted, err, owners)
}

// listForbiddenKeys returns those keys of some candidates that the map does not authorize, each with
// its candidate. A shared key is listed once.
func listForbiddenKeys(m *candmap.Map, of []cluster.NodeID) (keys []cluster.SSHKey, owners []cluster.NodeID) {
	var skipped []cluster.SSHKey
	for _, a := range sshd.Authorized(m) {
		skipped = append(skipped, a.Keys...)
	}
	for _, c := range m.Candidates {
		for _, k := range c.SSH {
			if slices.Contains(of, c.UUID) && !slices.ContainsFunc(skipped, k.Equal) {
				keys = append(keys, k)
				owners = append(owners, c.UUID)
				skipped = append(skipped, k)
			}
		}
	}
	return keys, owners
}

// readOffers interprets sshd's answers: first to the new key, then to a key of each of owners.
func readOffers(accepted []bool, err error, owners []cluster.NodeID) *rpc.OwnSSHDResult {
	if errors.Is(err, sshprobe.ErrNoKeyNeeded) || (len(accepted) > 0 && accepted[0]) {
		return &rpc.OwnSSHDResult{Stranger: rpc.LoginAdmitted}
	}
	result := &rpc.OwnSSHDResult{Stranger: rpc.LoginUndecided}
	if err != nil {
		result.Error = sshprobe.OneLine(err)
	}
	for i, accepts := range accepted {
		if i == 0 {
			result.Stranger = rpc.LoginRefused
		} else if accepts && !slices.Contains(result.Accepted, owners[i-1]) {
			result.Accepted = append(result.Accepted, owners[i-1])
		}
	}
	return result
}
