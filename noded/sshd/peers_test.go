package sshd

import (
	"net/netip"
	"path/filepath"
	"slices"
	"testing"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/textform"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

// TestEnds: sshd is asked about each address and port that it serves, first about
// where the others connect to.
func TestEnds(t *testing.T) {
	at := func(list ...string) (out []netip.AddrPort) {
		for _, a := range list {
			out = append(out, netip.MustParseAddrPort(a))
		}
		return out
	}
	for _, c := range []struct {
		sshd string
		here []netip.AddrPort
		want []netip.AddrPort
	}{
		{"port 22\nlistenaddress 0.0.0.0:22\nlistenaddress [::]:22", at("192.0.2.1:22"), at("192.0.2.1:22")},
		{"port 22\nport 23\nlistenaddress 0.0.0.0:22\nlistenaddress 0.0.0.0:23", at("192.0.2.1:22"), at("192.0.2.1:22", "192.0.2.1:23")},
		{"port 22\nlistenaddress 0.0.0.0:22", at("192.0.2.1:2022"), at("192.0.2.1:22", "192.0.2.1:2022")}, // a gateway
		{"port 22\nlistenaddress 192.0.2.1:22\nlistenaddress 198.51.100.1:24", at("192.0.2.1:22"), at("192.0.2.1:22", "198.51.100.1:24")},
		{"", at("192.0.2.1:22"), at("192.0.2.1:22")},
	} {
		if got := (peers{here: c.here}).listLocalAddrs(sshkeys.ParseConfig(c.sshd), nil); !slices.Equal(got, c.want) {
			t.Errorf("%q: %s, want %s", c.sshd, got, c.want)
		}
	}
}

// TestRefusalsNameWhom: a reason that holds for some only says for whom.
func TestRefusalsNameWhom(t *testing.T) {
	l := Logins{verdicts: []verdict{
		{peer: peer{node: cluster.NewUUID(), name: "a"}, queried: true, refused: fault.MakeList(fault.LoginRefused, "x", "y")},
		{peer: peer{node: cluster.NewUUID(), name: "b"}, queried: true, refused: fault.MakeList(fault.LoginRefused, "x"), unread: fault.MakeList(fault.LoginRefused, sshkeys.ErrNoAuthorizedKeysFile.Error())},
	}}
	want := []string{"x", "y; that holds for logins from a", "sshd reads no authorized_keys file; that holds for logins from b"}
	if got := textform.FormatBlockProblems(l.ListFaults(false)); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if got := textform.FormatBlockProblems(l.ListFaults(true)); !slices.Equal(got, want[:2]) {
		t.Errorf("sshd asks noded: %q", got)
	}
}

// TestRefusedWhereItConnects: it does not help a candidate that sshd accepts it from an
// address from which ssh does not connect.
func TestRefusedWhereItConnects(t *testing.T) {
	from, further := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("2001:db8::7")
	here := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:22"), netip.MustParseAddrPort("[2001:db8::1]:22")}
	const reads = "authorizedkeysfile .ssh/a\n"
	for refused, where := range map[netip.Addr]string{from: "at its address", further: "at a further address"} {
		program := filepath.Join(t.TempDir(), "sshd")
		sshdtest.Matching(t, program, refused, reads+"allowusers deploy\n", reads)
		s := New(Config{Paths: paths.Layout{Root: t.TempDir()}, Overrides: Overrides{SSHD: program}, Log: zap.NewNop()})
		s.expect(peers{list: []peer{{name: "a", from: []netip.Addr{further, from}}}, here: here})
		set, err := s.Settings(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := textform.FormatBlockProblems(set.ListFaults(false)); len(got) > 0 != (refused == from) {
			t.Errorf("refused %s: %q", where, got)
		}
	}
}
