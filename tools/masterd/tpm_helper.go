package masterd

import (
	"context"
	"fmt"
	"net"
	"os"

	"rolekey/internal/paths"
	"rolekey/seal/tpm"
)

// serveTPM implements --tpm-helper. It answers one request from masterd to seal or unseal a key with
// the TPM, on the connection that systemd passes as standard input. It does not read masterd's
// configuration, so that a mistake there cannot prevent the node from being unlocked.
func serveTPM(ctx context.Context, at paths.Layout) error {
	if err := harden(); err != nil {
		return err
	}
	conn, err := net.FileConn(os.Stdin)
	if err != nil {
		return fmt.Errorf("--tpm-helper is for %s, which passes a connection as standard input: %w", tpm.SocketUnit, err)
	}
	pcrs, set := os.LookupEnv("ROLEKEY_TPM_PCRS")
	if !set {
		pcrs = "7"
	}
	return tpm.Helper{Paths: at, Cipher: tpm.SystemdCreds{Paths: at, PCRs: pcrs}}.Serve(ctx, conn)
}
