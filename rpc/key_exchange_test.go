package rpc

import (
	"crypto/tls"
	"testing"

	"rolekey/cluster"
)

// TestKeyExchange: only a client without secrets gives up the post-quantum key exchange, and the
// gate judges its calls like any others.
func TestKeyExchange(t *testing.T) {
	w := newWorld(t)
	server := w.serve(4, nil)
	for noSecrets, want := range map[bool]tls.CurveID{false: tls.X25519MLKEM768, true: tls.CurveP256} {
		c := w.client("", 1, server, func(cfg *ClientConfig) { cfg.NoSecrets = noSecrets })
		if got := negotiateKeyExchange(t, c, server); got != want {
			t.Errorf("NoSecrets is %t: the key exchange is %s, want %s", noSecrets, got, want)
		}
		if err := call(t, c, MethodState); cluster.CodeOf(err) != cluster.CodeNoCertificate {
			t.Errorf("NoSecrets is %t: a call without a certificate: %v", noSecrets, err)
		}
	}
}

func negotiateKeyExchange(t *testing.T, c *Client, to *node) tls.CurveID {
	t.Helper()
	raw, err := c.cfg.Dial(t.Context(), c.cfg.LocalAddr, to.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	conn, err := c.handshake(t.Context(), &meter{Conn: raw}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return conn.ConnectionState().CurveID
}
