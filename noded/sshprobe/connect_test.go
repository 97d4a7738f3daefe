package sshprobe

import (
	"net"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestKeyExchange: a probe uses P-256 where sshd allows it, and any other usual key exchange where not.
func TestKeyExchange(t *testing.T) {
	for _, c := range []struct {
		want   string
		server []string
	}{
		{ssh.KeyExchangeECDHP256, []string{ssh.KeyExchangeMLKEM768X25519, ssh.KeyExchangeCurve25519, ssh.KeyExchangeECDHP256}},
		{ssh.KeyExchangeMLKEM768X25519, []string{ssh.KeyExchangeMLKEM768X25519}},
		{ssh.KeyExchangeCurve25519, []string{ssh.KeyExchangeCurve25519}},
		{ssh.KeyExchangeECDHP384, []string{ssh.KeyExchangeECDHP384}},
	} {
		if got := negotiateKeyExchange(t, c.server); got != c.want {
			t.Errorf("with a server that has %v: got %q, want %q", c.server, got, c.want)
		}
	}
}

// negotiateKeyExchange logs in to a server that has these key exchanges, and returns the one in use.
func negotiateKeyExchange(t *testing.T, allowed []string) string {
	t.Helper()
	host := sshdtest.NewKey(t)
	config := &ssh.ServerConfig{Config: ssh.Config{KeyExchanges: allowed}, NoClientAuth: true}
	config.AddHostKey(host)
	client, server := connectPair(t)
	used := make(chan string, 1)
	go func() {
		defer close(used)
		if conn, _, _, err := ssh.NewServerConn(server, config); err == nil {
			used <- conn.Conn.(ssh.AlgorithmsConnMetadata).Algorithms().KeyExchange
		}
	}()
	target := rpc.SSHTarget{Keys: []cluster.SSHKey{sshkeys.KeyOf(host.PublicKey())}}
	if _, _, _, err := ssh.NewClientConn(client, "", clientConfig(target, "root", ssh.PublicKeys())); err != nil {
		t.Fatal(err)
	}
	return <-used
}

// connectPair returns both ends of a TCP connection.
func connectPair(t *testing.T) (client *net.TCPConn, server net.Conn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}
