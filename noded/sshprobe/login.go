package sshprobe

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/report/fault"
	"rolekey/internal/report/textform"
	"rolekey/rpc"
)

// TryLogin logs in to one sshd with this node's own keys and runs a command there.
// The same connection first offers a key that nobody has authorized.
func (n Network) TryLogin(ctx context.Context, t rpc.SSHTarget, user string, own []ssh.Signer, from netip.Addr) rpc.SSHProbeResult {
	return tryLogin(ctx, t, user, own, n.dialFrom(from))
}

// TryOwnKeys is [Network.TryLogin] without the unknown key, so a healthy sshd logs no failure.
func (n Network) TryOwnKeys(ctx context.Context, t rpc.SSHTarget, user string, own []ssh.Signer, from netip.Addr) rpc.SSHProbeResult {
	ctx, cancel := limitLogin(ctx)
	defer cancel()

	r := rpc.SSHProbeResult{Node: t.Node}
	asked := false // set when sshd asks for public key authentication
	keys := ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
		asked = true
		return preferSHA512(own), nil
	})

	err := probeWith(ctx, t, user, n.dialFrom(from), keys, func(c *ssh.Client) error {
		if !asked {
			r.Stranger = rpc.LoginAdmitted
			return nil
		}
		return checkShell(c)
	})
	if err != nil {
		r.Error, r.Fault = err.Error(), classifyError(err)
	}
	return r
}

func tryLogin(ctx context.Context, t rpc.SSHTarget, user string, own []ssh.Signer, dial dialer) rpc.SSHProbeResult {
	ctx, cancel := limitLogin(ctx)
	defer cancel()

	r := rpc.SSHProbeResult{Node: t.Node}
	bait, err := newBaitLike(own)
	if err != nil {
		r.Error, r.Fault = err.Error(), classifyError(err)
		return r
	}

	accepted := false
	err = probeWith(ctx, t, user, dial, ssh.PublicKeys(preferSHA512(append([]ssh.Signer{bait}, own...))...), func(c *ssh.Client) error {
		accepted = true
		if bait.taken.Load() || !bait.Offered.Load() {
			// sshd accepted the throwaway key, or required no key at all.
			r.Stranger = rpc.LoginAdmitted
			return nil
		}
		return checkShell(c)
	})

	if bait.taken.Load() {
		// sshd accepted the throwaway key. Ignore the error, which arises if that key cannot sign.
		r.Stranger, err = rpc.LoginAdmitted, nil
	}
	if tooMany(err) {
		// sshd allows only one attempt per connection, so try again without the throwaway key.
		err = probeWith(ctx, t, user, dial, ssh.PublicKeys(preferSHA512(own)...), checkShell)
	} else if bait.Offered.Load() && r.Stranger == "" && (accepted || ctx.Err() == nil) {
		// sshd refused the throwaway key. The condition excludes a timeout, after which sshd may not
		// have decided yet.
		r.Stranger = rpc.LoginRefused
	}

	if err != nil {
		r.Error, r.Fault = err.Error(), classifyError(err)
	}
	return r
}

// classifyError returns the fault code for the error of a failed login.
func classifyError(err error) fault.Code {
	if f, ok := errors.AsType[fault.Fault](err); ok {
		return f.Code
	}

	if e, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok {
		if e.What == textform.LoginHostKey {
			return fault.UnknownHostKey
		}
		return fault.NoCommonAlgorithm
	}

	if errors.Is(err, io.EOF) || isRefusal(err) {
		return fault.LoginRefused
	}
	return fault.Unreachable
}

// isRefusal reports whether err means that sshd refused all keys. It matches the text of the ssh
// library's error.
func isRefusal(err error) bool { return strings.Contains(err.Error(), "unable to authenticate") }

// tooMany reports whether sshd ended the connection after MaxAuthTries keys.
func tooMany(err error) bool {
	return err != nil && strings.Contains(strings.ToLower(err.Error()), "too many authentication failures")
}

// Bait is a newly generated throwaway key, which nobody can have authorized. It records whether it was
// offered to sshd, and whether sshd accepted it.
type Bait struct {
	ssh.Signer
	Offered atomic.Bool // set when the public key is offered to sshd
	taken   atomic.Bool // set when sshd accepts the key and asks for a signature
}

// NewBait returns a new random Ed25519 key.
func NewBait() (*Bait, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		return nil, err
	}
	return &Bait{Signer: signer}, nil
}

// PublicKey implements ssh.Signer.
func (b *Bait) PublicKey() ssh.PublicKey { return watchedKey{b.Signer.PublicKey(), &b.Offered} }

// watchedKey is a public key that records when it is serialized. The ssh library does that only to send
// the key, whereas it also calls PublicKey for keys that it skips.
type watchedKey struct {
	ssh.PublicKey
	sent *atomic.Bool
}

func (k watchedKey) Marshal() []byte {
	k.sent.Store(true)
	return k.PublicKey.Marshal()
}

// Sign implements ssh.Signer.
func (b *Bait) Sign(random io.Reader, data []byte) (*ssh.Signature, error) {
	b.taken.Store(true)
	return b.Signer.Sign(random, data)
}

// errNoAnswer means that the login succeeded, but the test command did not produce its expected output.
var errNoAnswer error = fault.Fault{Code: fault.NoCommand, Text: "root can log in, and " + textform.LoginNoCommand}

// maxOutput is the maximum number of bytes kept of the test command's output.
const maxOutput = 16 << 10

// checkShell checks that the account's shell runs commands. It sends an echo command in which the shell
// must join two random words, so a program that only repeats its input, or runs a different command,
// fails the check.
func checkShell(client *ssh.Client) error {
	session, err := client.NewSession()
	if err != nil {
		return fmt.Errorf("%w: %w", errNoAnswer, err)
	}

	first, second := rand.Text(), rand.Text()
	said := new(outputHead)
	session.Stdout, session.Stderr = said, said
	err = session.Run("echo " + first + `""` + second)

	text := said.String()
	switch {
	case strings.Contains(text, first+second):
		return nil
	case strings.TrimSpace(text) != "":
		return fmt.Errorf("%w: instead of its answer came %.200q", errNoAnswer, OneLine(errors.New(text)))
	case err != nil:
		return fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	return fmt.Errorf("%w: the login printed nothing", errNoAnswer)
}

// outputHead keeps the beginning of a command's output, from both streams.
type outputHead struct {
	mu   sync.Mutex
	kept bytes.Buffer
}

// Write implements io.Writer.
func (w *outputHead) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept.Write(p[:min(len(p), maxOutput-w.kept.Len())])
	return len(p), nil
}

func (w *outputHead) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.kept.String()
}
