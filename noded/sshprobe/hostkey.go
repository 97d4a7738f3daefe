package sshprobe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/slack"
)

// errShown ends the handshake when the host key is verified.
var errShown = errors.New("host key shown")

// ShowsKey returns nil if the sshd at an address proves that it has the private half of a
// host key. It does not log in.
func ShowsKey(ctx context.Context, at netip.AddrPort, want cluster.SSHKey) error {
	ctx, cancel := slack.WithTimeout(ctx, callTime)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", at.String())
	if err != nil {
		return err
	}
	defer raw.Close()
	if end, ok := ctx.Deadline(); ok {
		if err := raw.SetDeadline(end); err != nil {
			return err
		}
	}
	var shown atomic.Bool
	conn, _, _, err := ssh.NewClientConn(raw, at.String(), &ssh.ClientConfig{
		HostKeyAlgorithms: algorithms([]cluster.SSHKey{want}),
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if !bytes.Equal(key.Marshal(), want.Blob) {
				return fmt.Errorf("it shows %s", ssh.FingerprintSHA256(key))
			}
			shown.Store(true)
			return errShown
		},
	})
	switch {
	case err == nil:
		return errors.Join(errors.New("it accepts logins without a key"), conn.Close())
	case shown.Load():
		return nil
	}
	return err
}
