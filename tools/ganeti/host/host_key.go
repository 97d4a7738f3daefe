package host

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/loopback"
	"rolekey/internal/report/textform"
	"rolekey/sshkeys"
)

const handshakeTimeout = 20 * time.Second

var errOtherHostKey = errors.New("it has another key of that type, or none")

// checkHostKey connects to this machine's sshd, at the address and port that Ganeti uses. It returns
// nil if sshd presents the given public host key.
func (l *Local) checkHostKey(ctx context.Context, line string) error {
	want, _ := parsePlainKey(line)
	algorithms := []string{want.Key.Type}
	if want.Key.Type == ssh.KeyAlgoRSA {
		algorithms = []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}
	}

	conn, err := l.dialOwnSSHD(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))

	var shown atomic.Bool
	_, _, _, err = ssh.NewClientConn(conn, "", &ssh.ClientConfig{
		HostKeyAlgorithms: algorithms,
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			shown.Store(sshkeys.KeyOf(key).Equal(want.Key))
			return errOtherHostKey // always abort the handshake; only the host key is needed
		},
	})

	if shown.Load() {
		return nil
	}
	if e, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); (ok && e.What == textform.LoginHostKey) || errors.Is(err, errOtherHostKey) {
		return errOtherHostKey
	}
	return err
}

// dialOwnSSHD opens a TCP connection to this machine's sshd. It uses a loopback source address, because
// sshd and fail2ban block the addresses of clients that connect without logging in.
func (l *Local) dialOwnSSHD(ctx context.Context) (net.Conn, error) {
	self, _, namesErr := l.ReadNames()
	nodes, nodesErr := l.readAddresses()
	ports, portsErr := readPairs(l.inGaneti("ssconf_ssh_ports"), "=")
	if err := errors.Join(namesErr, nodesErr, portsErr); err != nil || len(nodes[self]) == 0 {
		return nil, cmp.Or(err, ErrNoGaneti)
	}
	dialer := loopback.NewDialer(nodes[self][0])
	dialer.Timeout = handshakeTimeout
	return dialer.DialContext(ctx, "tcp", net.JoinHostPort(nodes[self][0].String(), cmp.Or(indexPairs(ports)[string(self)], "22")))
}
