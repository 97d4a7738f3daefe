package tpm_test

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/seal/tpm"
	"rolekey/seal/tpm/tpmtest"
)

func makeKey(letter string) string {
	return "rklock1-1b4e28ba" + strings.Repeat("-"+strings.Repeat(letter, 4), 14) + "\n"
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func enroll(t *testing.T, at paths.Layout, keys string) error {
	revoke, err := tpm.Permit(at)
	must(t, err)
	defer revoke()
	return tpm.Enroll(t.Context(), at, []byte(keys))
}

func wantKeys(t *testing.T, at paths.Layout, want string) {
	t.Helper()
	if got, err := tpm.Unseal(t.Context(), at); err != nil || string(got) != want {
		t.Errorf("the credential has %q, want %q: %v", got, want, err)
	}
}

func TestOnlyRootEnrolls(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	tpmtest.Start(t, at)
	key := []byte(makeKey("a"))
	if err := tpm.Seal(t.Context(), at, key); !errors.Is(err, tpm.ErrNotEnrolled) {
		t.Errorf("seal: %v", err)
	}
	_, err := tpm.Permit(at) // of a command that was killed long ago
	old := time.Now().Add(-time.Hour)
	must(t, errors.Join(err, os.Chtimes(at.In("/run/rolekey-tpm.permit"), old, old)))
	if err := tpm.Enroll(t.Context(), at, key); err == nil || atomicfile.Exists(tpm.CredentialPath(at)) {
		t.Errorf("enroll without a permit: %v", err)
	}
	must(t, enroll(t, at, makeKey("a")))
	if err := tpm.Enroll(t.Context(), at, []byte(makeKey("b"))); err == nil {
		t.Error("the permit outlasts its command")
	}
	wantKeys(t, at, makeKey("a"))
}

// TestG10HelperSealsOnlyLockKeys sends what masterd never does.
func TestG10HelperSealsOnlyLockKeys(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	chip := tpmtest.Start(t, at)
	must(t, enroll(t, at, makeKey("a")))
	requests := []string{"\n", "{}\n", `{"op":"remove"}` + "\n", makeKey("b"), strings.Repeat("b", 1<<20)}
	for _, keys := range []string{"", "\n", "text\n", makeKey("b") + "text", "text\n" + makeKey("b"), strings.Repeat(makeKey("b"), 3)} {
		requests = append(requests, `{"op":"seal","keys":"`+base64.StdEncoding.EncodeToString([]byte(keys))+`"}`+"\n")
	}
	for _, q := range requests {
		client, server := net.Pipe()
		go func() { _, _ = io.WriteString(client, q); _, _ = io.Copy(io.Discard, client) }() // until Serve closes
		if err := (tpm.Helper{Paths: at, Cipher: chip}).Serve(t.Context(), server); err == nil || strings.Contains(err.Error(), "bbbb") {
			t.Errorf("%.60q: %v", q, err)
		}
	}
	wantKeys(t, at, makeKey("a"))
}

// TestHelperRechecksBeforeItWrites: while the TPM works, the client gives up, or root ends the enrollment.
func TestHelperRechecksBeforeItWrites(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	chip := tpmtest.Start(t, at)
	must(t, enroll(t, at, makeKey("a")))
	client, server := net.Pipe()
	go func() {
		_, _ = io.WriteString(client, `{"op":"seal","keys":"`+base64.StdEncoding.EncodeToString([]byte(makeKey("b")))+`"}`+"\n")
		_, _ = io.Copy(io.Discard, client) // until the TPM begins
	}()
	chip.SetFault(func(context.Context, string) error { return client.Close() })
	if err := (tpm.Helper{Paths: at, Cipher: chip}).Serve(t.Context(), server); err == nil {
		t.Error("it seals for a client that has gone")
	}
	wantKeys(t, at, makeKey("a"))

	chip.SetFault(func(context.Context, string) error { return atomicfile.Remove(tpm.CredentialPath(at)) })
	if err := tpm.Seal(t.Context(), at, []byte(makeKey("b"))); err == nil || atomicfile.Exists(tpm.CredentialPath(at)) {
		t.Errorf("the credential is back: %v", err)
	}
}

// TestFailuresAreExplained replaces the machine's programs. No failure changes the credential.
func TestFailuresAreExplained(t *testing.T) {
	const fails = `echo noise >&2; echo "Operation not supported" >&2; exit 1`
	for want, c := range map[string]struct {
		program, script string
		noDevice        bool
	}{
		"has systemd 247":                         {"systemctl", "echo 'systemd 247 (247.3-7)'", false},
		"has systemd 250":                         {"systemctl", "echo 'systemd 250 (250)'", false},
		"without support for a TPM":               {"systemctl", "echo 'systemd 252 (252)'; echo +PAM -TPM2", false},
		"has no TPM 2.0":                          {"systemd-creds", fails, true},
		"libtss2-rc.so.0, libtss2-tcti-device.so": {"ldconfig", "echo 'libtss2-esys.so.0 (x)'; echo 'libtss2-mu.so.0 (x)'", false},
		"apt install libtss2-esys":                {"ldconfig", "true", false},
		"systemd-creds: Operation not supported":  {"systemd-creds", fails, false},
		"trial decryption":                        {"systemd-creds", "true", false},
	} {
		at, bin := paths.Layout{Root: t.TempDir()}, t.TempDir()
		t.Setenv("PATH", bin)
		programs := map[string]string{"systemctl": "echo 'systemd 257 (257.1)'", "systemd-creds": fails}
		programs[c.program] = c.script
		for name, script := range programs {
			must(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
		}
		if !c.noDevice {
			must(t, os.MkdirAll(at.In("/dev/tpmrm0"), 0o700))
		}
		tpmtest.Serve(t, at, tpm.SystemdCreds{Paths: at, PCRs: "7"})
		must(t, os.WriteFile(tpm.CredentialPath(at), []byte("good"), 0o600))
		err := enroll(t, at, makeKey("a"))
		if err == nil || !strings.Contains(err.Error()+cluster.HintOf(err), want) {
			t.Errorf("want %q, got %v", want, err)
		}
		if text, err := os.ReadFile(tpm.CredentialPath(at)); string(text) != "good" {
			t.Errorf("%s: the credential is %q, %v", want, text, err)
		}
	}
}
