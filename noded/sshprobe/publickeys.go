package sshprobe

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/sshparse"
)

// maxAuthTries is sshd's default. It logs an error when it has refused that many keys on one connection.
const maxAuthTries = 6

// ErrNoKeyNeeded says that an sshd lets a client in before it offers a key.
var ErrNoKeyNeeded = errors.New("it accepts logins without a key")

// OfferPublicKeys asks an sshd whether it would accept keys, which needs no private half. It returns
// the answers for the first keys, and an error if those are not all. The caller must know whose socket
// connect reaches, because the host key is not checked.
//
// Up to six keys share one connection, so a sixth should be one that sshd is expected to accept. A longer
// list is offered in groups of five.
func OfferPublicKeys(ctx context.Context, connect func(context.Context) (net.Conn, error), user string, keys []cluster.SSHKey) (accepted []bool, err error) {
	keysPerConnection := maxAuthTries
	if len(keys) > maxAuthTries {
		keysPerConnection--
	}
	for len(accepted) < len(keys) {
		rest := keys[len(accepted):]
		answers, err := offerOnOneConnection(ctx, connect, user, rest[:min(len(rest), keysPerConnection)])
		if len(answers) == 0 {
			return accepted, err
		}
		accepted = append(accepted, answers...)
	}
	return accepted, nil
}

// offerOnOneConnection offers keys until sshd accepts one, or closes the connection. The error says why
// there is no answer.
func offerOnOneConnection(ctx context.Context, connect func(context.Context) (net.Conn, error), user string, keys []cluster.SSHKey) ([]bool, error) {
	var baits []*Bait
	var signers []ssh.Signer
	for _, k := range keys {
		public, err := sshparse.ParseKey(k.Blob)
		if err != nil {
			return nil, err
		}
		b := &Bait{Signer: publicHalf{public}}
		baits = append(baits, b)
		signers = append(signers, b)
	}

	raw, err := openConnection(ctx, func(ctx context.Context, _ netip.AddrPort) (net.Conn, error) { return connect(ctx) }, netip.AddrPort{})
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()

	conn, _, _, err := ssh.NewClientConn(raw, "", &ssh.ClientConfig{
		Config:          listTransportAlgorithms(),
		User:            user,
		Auth:            []ssh.AuthMethod{ssh.PublicKeys(signers...)},
		HostKeyCallback: ssh.InsecureIgnoreHostKey(),
	})

	switch {
	case err == nil:
		return nil, errors.Join(ErrNoKeyNeeded, conn.Close())
	case isRefusal(err) && !baits[0].Offered.Load():
		return nil, errors.New("it takes no key as the first method (AuthenticationMethods, PubkeyAuthentication)")
	}
	return readAnswers(baits, isRefusal(err) || tooMany(err)), raw.explainFailure(ctx, "authentication", err)
}

// readAnswers returns sshd's answers. A key is refused if the next one was offered. For the last one,
// a lost connection is no answer.
func readAnswers(baits []*Bait, lastRefused bool) (accepted []bool) {
	for i, b := range baits {
		hasNext := i+1 < len(baits) && baits[i+1].Offered.Load()
		if !b.Offered.Load() || (!b.taken.Load() && !hasNext && !lastRefused) {
			break
		}
		accepted = append(accepted, b.taken.Load())
	}
	return accepted
}
