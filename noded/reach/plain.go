package reach

import (
	"context"
	"os"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshfiles"
	"rolekey/noded/sshprobe"
	"rolekey/sshkeys"
)

// Problems returns the reasons why a plain ssh command, run by root without options, would fail to
// reach other nodes. alive lists the nodes that are known to run; test logins go to these if possible.
func (r *Reach) Problems(ctx context.Context, alive []cluster.NodeID) []string {
	v := r.cfg.View()
	if v.Roster == nil || v.Map == nil || r.mayLogIn(v) != nil {
		return nil
	}

	account, err := r.cfg.SSHD.Account()
	// Skip the check if the SSH account is a shared account, that is, a user other than the one that
	// runs noded. No ssh setting helps in that case, and "gnt-cluster verify" warns about the account.
	if err != nil || account.UID != os.Geteuid() {
		return nil
	}

	// "gnt-cluster verify" reports a missing key, and a state directory that cannot be written, separately.
	keys := r.cfg.Listed()
	if files, _, err := r.cfg.Keys.Identities(r.cfg.Self.Node, keys); err != nil || len(files) == 0 || r.cfg.WriteRosterHosts() != nil {
		return nil
	}

	client := sshprobe.Client{Paths: r.cfg.Paths, Home: account.Home, Keys: keys}
	return client.ListProblems(ctx, r.listDestinations(v.Roster, alive))
}

// listDestinations returns the full and short names of the other nodes that have joined, those of the
// nodes in alive first.
func (r *Reach) listDestinations(roster *candmap.Roster, alive []cluster.NodeID) []sshprobe.Destination {
	isAlive := map[cluster.NodeID]bool{}
	for _, id := range alive {
		isAlive[id] = true
	}

	hosts := sshfiles.Hosts(roster)
	short := sshkeys.ShortNames(hosts)
	byAlive := map[bool][]sshprobe.Destination{}
	for _, h := range hosts {
		if h.Node == r.cfg.Self.Node || len(h.Keys) == 0 {
			continue
		}

		for _, name := range []string{string(h.Name), short[h.Name]} {
			if name != "" {
				to := sshprobe.Destination{Name: name, Address: h.Addresses[0].String(), HostKeys: h.Keys}
				byAlive[isAlive[h.Node]] = append(byAlive[isAlive[h.Node]], to)
			}
		}
	}
	return slices.Concat(byAlive[true], byAlive[false])
}
