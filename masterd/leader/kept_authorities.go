package leader

import (
	"context"
	"maps"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// dropKeptAuthorities makes the service CAs dormant that are in use although the grants file does not name
// them. Release 0.10.0 has stored such a CA if a file dropped it below feature level state.LevelDormant.
func (l *Leader) dropKeptAuthorities(ctx context.Context) {
	st := l.cfg.Raft.State()
	if st.Grants == nil || !st.Grants.Held.IsZero() {
		return
	}
	kept := listKeptAuthorities(st.Grants)
	if len(kept) == 0 {
		return
	}

	config := st.Grants.Config
	config.Authorities = slices.DeleteFunc(slices.Clone(config.Authorities), func(name string) bool { return slices.Contains(kept, name) })
	config.Renew = maps.Clone(config.Renew)
	for _, name := range kept {
		delete(config.Renew, name)
	}

	change := state.GrantsChange{Text: st.GrantsText(), Config: config, Was: cluster.DigestOf([]byte(st.GrantsText()))}
	_, _, err := l.Change(ctx, state.KindGrants, change, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the authorities that the grants file has dropped are not dormant yet", zap.Error(err))
	}
}

// listKeptAuthorities returns the CAs in use that the grants file does not name. Such a CA has manual
// rotation and no grants, which spares most clusters the parsing of the file.
func listKeptAuthorities(g *state.Grants) []string {
	unused := slices.DeleteFunc(slices.Clone(g.Config.Authorities), func(name string) bool {
		isUser := func(grant grants.Grant) bool { return grant.Authority() == name || grant.AlsoTrust == name }
		return g.Config.Renew[name] != grants.RenewManual || slices.ContainsFunc(g.Config.Grants, isUser)
	})
	if len(unused) == 0 {
		return nil
	}

	named, err := grants.Parse("grants", g.Text)
	if err != nil {
		return nil // cannot happen: the text was parsed when it was applied
	}
	return slices.DeleteFunc(unused, func(name string) bool { return slices.Contains(named.Authorities, name) })
}
