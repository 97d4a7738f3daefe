package sshd

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/sshkeys"
)

// ReadCurrent is like Current, but never falls back on earlier settings or on those of noded.toml. It
// returns an error unless sshd has reported its present configuration.
func (s *Server) ReadCurrent(ctx context.Context) (*Settings, error) {
	set, err := s.Current(ctx)
	if err != nil {
		return nil, err
	}
	if problem := s.Problem(); problem != "" {
		return nil, errors.New(problem)
	}
	if !set.Told() {
		return nil, errNotTold
	}
	return set, nil
}

// JudgeKeyType returns the settings with which sshd would refuse the login of a candidate in v's map, if
// the candidates had keys of the given type and size. The parameter self is this node's ID. The result
// omits the settings that refuse keys of every type alike.
//
// It judges all candidates, whatever the map says about their reach, because any of them can become the
// master.
func (s *Server) JudgeKeyType(ctx context.Context, v *candmap.View, self cluster.NodeID, spec cluster.SSHKeySpec) (fault.List, error) {
	set, err := s.ReadCurrent(ctx)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// Questions must list only the logins that the map allows.
	allowed := maps.Clone(s.asked)
	defer func() { s.asked = allowed }()

	ends := peersOf(v, self).listLocalAddrs(set.conf, s.cfg.Addresses)
	who := s.describeVisitor(set.Account)
	var faults fault.List
	for _, c := range v.Map.Candidates {
		p := peer{name: string(c.Name), from: sourcesOf(c.From, c.Addresses), keys: []cluster.SSHKey{sshkeys.MakePlaceholder(spec)}}
		if len(p.from) == 0 {
			p.from = c.Addresses
		}

		judged, err := s.checkPeerLogin(ctx, set, new(Logins), p, who, ends)
		if err != nil {
			return nil, err
		}
		if !judged.queried {
			return nil, errors.New("sshd has no address at which node " + p.name + " could log in")
		}

		for _, f := range selectTypeFaults(judged.refused) {
			if !slices.Contains(faults, f) {
				faults = append(faults, f)
			}
		}
	}
	return faults, nil
}

// JudgeFirstKeyType is like JudgeKeyType for a machine that is about to create a cluster. It judges a login
// from the machine's own address.
func (s *Server) JudgeFirstKeyType(ctx context.Context, own netip.Addr, spec cluster.SSHKeySpec) (fault.List, error) {
	if _, err := s.ReadCurrent(ctx); err != nil {
		return nil, err
	}
	faults, err := s.ListLoginFaults(ctx, own, []cluster.SSHKey{sshkeys.MakePlaceholder(spec)})
	return selectTypeFaults(faults), err
}

// selectTypeFaults returns the faults that refuse a key because of its type or size.
func selectTypeFaults(all fault.List) fault.List {
	return slices.DeleteFunc(slices.Clone(all), func(f fault.Fault) bool { return !isAboutKeyType(f) })
}

func isAboutKeyType(f fault.Fault) bool {
	return f.Setting == "PubkeyAcceptedAlgorithms" || f.Setting == "RequiredRSASize"
}
