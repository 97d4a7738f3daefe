package tpm

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/safetext"
)

// minSystemd is the first version of systemd that looks for credentials in /etc/credstore.encrypted.
const minSystemd = 251

// libraries lists the shared libraries that systemd loads to use a TPM. They may be missing, because
// the systemd package does not depend on them.
var libraries = []string{"libtss2-esys.so.0", "libtss2-mu.so.0", "libtss2-rc.so.0", "libtss2-tcti-device.so.0"}

// SystemdCreds is the Cipher that uses the TPM, through systemd-creds(1).
type SystemdCreds struct {
	Paths paths.Layout
	// PCRs lists the TPM registers to which a new credential is bound, in the format of the option
	// --tpm2-pcrs of systemd-creds.
	PCRs string
}

// Encrypt implements Cipher.
func (s SystemdCreds) Encrypt(ctx context.Context, plain []byte) ([]byte, error) {
	if err := checkSystemd(ctx); err != nil {
		return nil, err
	}
	out, err := runProgram(ctx, plain, "systemd-creds", "encrypt", "--with-key=tpm2", "--tpm2-pcrs="+s.PCRs, "--name="+CredentialName, "-", "-")
	if err != nil {
		return nil, s.explainFailure(ctx, "the TPM does not seal the lock key", err)
	}
	return out, nil
}

// Decrypt implements Cipher.
func (s SystemdCreds) Decrypt(ctx context.Context, credential []byte) ([]byte, error) {
	out, err := runProgram(ctx, credential, "systemd-creds", "decrypt", "--name="+CredentialName, "-", "-")
	if err != nil {
		return nil, s.explainFailure(ctx, "the credential is damaged, or the TPM refuses it", err)
	}
	return out, nil
}

// explainFailure returns the error for a failed run of systemd-creds. It checks whether the machine
// lacks a suitable systemd, a TPM device or a library, because systemd-creds rarely reports these
// causes. If nothing is missing, explainFailure returns err with the given text as a prefix.
func (s SystemdCreds) explainFailure(ctx context.Context, what string, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("the TPM does not answer: %w", context.Cause(ctx))
	}
	return cmp.Or(checkSystemd(ctx), s.checkDevice(), checkLibraries(ctx), fmt.Errorf("%s: %w", what, err))
}

// checkSystemd returns an error if systemd is too old or was built without TPM support. It returns nil
// if this cannot be determined.
func checkSystemd(ctx context.Context) error {
	out, _ := runProgram(ctx, nil, "systemctl", "--version")
	var version int
	if _, err := fmt.Sscanf(string(out), "systemd %d", &version); err == nil && version < minSystemd {
		return cluster.Errorf(cluster.CodeConflict, "this machine has systemd %d, and unlocking with the TPM needs %d or later", version, minSystemd).
			WithHint("upgrade the system; Debian 12 has systemd 252")
	}
	if slices.Contains(strings.Fields(string(out)), "-TPM2") {
		return cluster.Errorf(cluster.CodeConflict, "this machine's systemd was built without support for a TPM")
	}
	return nil
}

func (s SystemdCreds) checkDevice() error {
	if atomicfile.Missing(s.Paths.In("/dev/tpmrm0")) {
		return cluster.Errorf(cluster.CodeConflict, "this machine has no TPM 2.0: /dev/tpmrm0 is missing").
			WithHint("switch the TPM on in the firmware, or add one to the virtual machine")
	}
	return nil
}

// checkLibraries returns an error if a library that systemd needs for the TPM is not installed. It
// returns nil if ldconfig cannot list the libraries.
func checkLibraries(ctx context.Context) error {
	known, err := runProgram(ctx, nil, "ldconfig", "-p")
	missing := slices.DeleteFunc(slices.Clone(libraries), func(name string) bool { return bytes.Contains(known, []byte(name+" ")) })
	if err != nil || len(missing) == 0 {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "systemd lacks these libraries to use the TPM: %s", strings.Join(missing, ", ")).
		WithHint("on Debian: apt install libtss2-esys-3.0.2-0 libtss2-rc0 libtss2-tcti-device0; on RHEL: dnf install tpm2-tss")
}

// runProgram runs a program and returns its standard output. If the program fails, the error contains
// the last line of its standard error.
func runProgram(ctx context.Context, stdin []byte, name string, args ...string) ([]byte, error) {
	var out, complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "SYSTEMD_LOG_TARGET=console", "SYSTEMD_COLORS=0")
	cmd.Stdin = bytes.NewReader(stdin)
	cmd.Stdout = &out
	cmd.Stderr = &complaints
	cmd.WaitDelay = time.Second

	if err := cmd.Run(); err != nil {
		clear(out.Bytes())
		said := strings.TrimSpace(complaints.String())
		return nil, fmt.Errorf("%s: %.300s", name, safetext.Line(cmp.Or(said[strings.LastIndexByte(said, '\n')+1:], err.Error())))
	}
	return out.Bytes(), nil
}
