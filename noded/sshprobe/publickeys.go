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

// maxAuthTries is the default of sshd's MaxAuthTries. sshd logs an error when it has refused that many
// keys on one connection.
const maxAuthTries = 6

// ErrNoKeyNeeded means that an sshd accepted a login before the client had offered any key.
var ErrNoKeyNeeded = errors.New("it accepts logins without a key")

// OfferPublicKeys asks an sshd whether it would accept each of the given keys for the user. No private
// keys are needed. accepted[i] is the answer for keys[i]; if there are fewer answers than keys, err
// says why. The host key is not checked, so the caller must be sure which server the connect function
// reaches.
//
// Up to six keys share one connection. By default sshd logs an error after six refusals, so the caller
// should pass a sixth key only if sshd is expected to accept that key. A longer list is offered in
// groups of five.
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

// offerOnOneConnection offers keys in order until sshd accepts one or closes the connection, and
// returns sshd's answers so far. The error matters only if there are no answers; it then gives the
// reason.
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

// readAnswers returns whether sshd accepted each of the given keys. The result ends before the first
// key that got no answer.
//
// The client offers the next key only after a refusal, so each offer shows that the previous key was
// refused. The last offered key is considered refused only if lastRefused is true, because a lost
// connection is not a refusal.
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
