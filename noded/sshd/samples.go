package sshd

import (
	"bytes"
	"context"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"rolekey/internal/slack"
	"rolekey/sshkeys"
)

// SampleLogins returns a sample of each kind of login to the given account, from any address. It is
// sshkeys.Config.SampleLogins for the addresses at which this sshd listens, and holds no lock while it
// calls ask.
func (s *Server) SampleLogins(set *Settings, user string, ask func(sshkeys.Login) (sshkeys.Config, error)) ([]sshkeys.Sample, error) {
	s.mu.Lock()
	ends := s.listEnds(set)
	s.mu.Unlock()
	return set.conf.SampleLogins(sshkeys.Scope{User: user, Endpoints: ends}, ask)
}

// sampleOwnLogins is like SampleLogins for the managed account, and for clients in the given networks.
// Without networks, a client may have any address. The caller holds s.mu.
func (s *Server) sampleOwnLogins(ctx context.Context, set *Settings, from []netip.Prefix) ([]sshkeys.Sample, error) {
	scope := sshkeys.Scope{User: set.Account.Name, From: from, Endpoints: s.listEnds(set)}
	return set.conf.SampleLogins(scope, func(l sshkeys.Login) (sshkeys.Config, error) { return s.askAboutPerson(ctx, l) })
}

// listEnds returns the addresses and ports at which connections may arrive. The result is never empty.
func (s *Server) listEnds(set *Settings) []netip.AddrPort {
	ends := slices.Concat(s.peers.listLocalAddrs(set.conf, s.cfg.Addresses), set.conf.Listen)
	for _, text := range s.socket.Addresses {
		if end, err := netip.ParseAddrPort(text); err == nil { // other sockets do not serve the network
			ends = append(ends, end)
		}
	}

	if len(ends) == 0 {
		return []netip.AddrPort{netip.AddrPortFrom(netip.IPv4Unspecified(), set.Port)}
	}
	return ends
}

// ListGroups returns the names of the account's groups, or nil if they are not known. It runs id(1),
// because package os/user does not see the groups of a directory service, which sshd does.
func ListGroups(ctx context.Context, account string) []string {
	ctx, cancel := slack.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	cmd := exec.CommandContext(ctx, "id", "-Gnz", "--", account)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil || len(out) == 0 {
		return nil
	}
	return strings.Split(string(bytes.TrimRight(out, "\x00")), "\x00")
}
