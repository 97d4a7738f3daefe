// Package tpmtest runs the real helper for tests, with a cipher in memory in the place of the TPM.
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
	"rolekey/internal/tpm"
)

// Fault is called with "encrypt" or "decrypt" before each operation, and can delay or fail it.
type Fault func(ctx context.Context, op string) error

// TPM is a tpm.Cipher whose credentials are random names of what it remembers.
type TPM struct {
	mu     sync.Mutex
	sealed map[string][]byte
	fault  Fault
}

// Start serves the helper's socket until the test ends, as systemd does.
func Start(t testing.TB, at paths.Layout) *TPM {
	t.Helper()
	chip := new(TPM)
	Serve(t, at, chip)
	return chip
}

// Serve is Start with any cipher.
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
			helpers.Go(func() { _ = tpm.Helper{Paths: at, Cipher: cipher}.Serve(t.Context(), conn) }) // the client gets the error
		}
	})
	t.Cleanup(func() {
		_ = l.Close() // the test may have removed the socket
		helpers.Wait()
	})
}

// SetFault makes the TPM slow or broken; nil repairs it.
func (c *TPM) SetFault(f Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fault = f
}

// Clear makes the TPM refuse all credentials that exist, as a change of the firmware does.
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
