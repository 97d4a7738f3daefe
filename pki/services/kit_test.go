package services

import (
	"crypto"
	"net/netip"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/pki"
)

//testsum:norace the package starts no goroutines

var (
	testNow   = time.Date(2026, 11, 22, 12, 0, 0, 500, time.UTC)
	testAddrs = []netip.Addr{netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("2001:db8::7")}
)

// must returns v, or fails the test.
func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func newTestRoot(t testing.TB) *Root {
	return must(NewRoot("services", "cluster.example", testNow))(t)
}

func serial(n uint64) grants.Serial { return grants.SerialOf(cluster.NodeID{1}, 1, n, "postgres") }

func request(t testing.TB) (Request, crypto.Signer) {
	key := must(pki.GenerateKey())(t)
	return Request{
		Serial: serial(1), Name: "node7.example", DNS: []string{"node7.example", "db.example"}, Addresses: testAddrs,
		Use: []string{grants.UseServer, grants.UseClient}, Lifetime: 30 * 24 * time.Hour, PublicKey: key.Public(),
	}, key
}

func revoked(serials ...grants.Serial) grants.Revocations {
	return grants.Revocations{Number: 7, Updated: testNow.Truncate(time.Second), Serials: serials}
}
