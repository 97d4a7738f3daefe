package reach

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/access"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// probeOwnSSHD checks that this machine's sshd refuses unauthorized keys. It offers a newly generated
// key. Then it offers the keys of the candidates in req.KeysOf, except the keys that the map
// authorizes.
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

	began := time.Now()
	accepted, client, err := access.OfferAtPort(ctx, r.cfg.SSHD, v.Roster.Node(r.cfg.Self.Node).Ports.SSH, keys)
	if client.IsValid() && r.cfg.NoteOffer != nil {
		r.cfg.NoteOffer(client, began)
	}
	return readOffers(accepted, err, owners)
}

// listForbiddenKeys returns the SSH keys of the given candidates that m does not authorize for logins.
// owners[i] is the candidate that has keys[i]. A key that several candidates share is listed once.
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

// readOffers converts sshd's answers into the result of probeOwnSSHD. accepted[0] is the answer for the
// newly generated key, and accepted[i+1] is the answer for a key of owners[i].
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
