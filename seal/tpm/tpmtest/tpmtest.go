// Package tpmtest runs the real tpm.Helper in tests, with an in-memory cipher in place of the TPM.
package tpmtest

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"rolekey/internal/paths"
	"rolekey/seal/tpm"
)

// Fault is called with "encrypt" or "decrypt" before each operation, and can delay or fail it.
type Fault func(ctx context.Context, op string) error

// TPM is a fake tpm.Cipher. Instead of encrypting, it keeps the plaintext in memory and returns a
// random lookup key as the credential.
type TPM struct {
	mu     sync.Mutex
	sealed map[string][]byte
	fault  Fault
}

// Start serves the helper's socket in place of systemd until the test ends, and returns the fake TPM
// that the helper uses.
func Start(t testing.TB, at paths.Layout) *TPM {
	t.Helper()
	chip := new(TPM)
	Serve(t, at, chip)
	return chip
}

// Serve is like Start, but uses the given cipher instead of a new fake TPM.
func Serve(t testing.TB, at paths.Layout, cipher tpm.Cipher) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(at.In("/run"), 0o755), os.MkdirAll(filepath.Dir(tpm.CredentialPath(at)), 0o755)); err != nil {
		t.Fatal(err)
	}

	l, err := paths.ListenUnix(tpm.SocketPath(at), 0o666)
	if err != nil {
		t.Fatal(err)
	}

	var helpers sync.WaitGroup
	helpers.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			// The error can be ignored here, because the client sees the failure, too.
			helpers.Go(func() { _ = tpm.Helper{Paths: at, Cipher: cipher}.Serve(t.Context(), conn) })
		}
	})

	t.Cleanup(func() {
		_ = l.Close() // the test may have removed the socket
		helpers.Wait()
	})
}

// SetFault installs f to make the fake TPM slow or broken. A nil f restores normal operation.
func (c *TPM) SetFault(f Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fault = f
}

// Clear makes the fake TPM refuse all existing credentials, as a real TPM does after a firmware change.
func (c *TPM) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sealed = nil
}

func (c *TPM) injectFault(ctx context.Context, op string) error {
	c.mu.Lock()
	fault := c.fault
	c.mu.Unlock()
	if fault == nil {
		return nil
	}
	return fault(ctx, op)
}

// Encrypt implements tpm.Cipher.
func (c *TPM) Encrypt(ctx context.Context, plain []byte) ([]byte, error) {
	if err := c.injectFault(ctx, "encrypt"); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sealed == nil {
		c.sealed = map[string][]byte{}
	}
	name := rand.Text()
	c.sealed[name] = slices.Clone(plain)
	return []byte(name), nil
}

// Decrypt implements tpm.Cipher.
func (c *TPM) Decrypt(ctx context.Context, credential []byte) ([]byte, error) {
	if err := c.injectFault(ctx, "decrypt"); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	plain, ok := c.sealed[string(credential)]
	if !ok {
		return nil, errors.New("the TPM refuses the credential")
	}
	return slices.Clone(plain), nil
}
