package masterd

import (
	"context"
	"fmt"
	"net"
	"os"

	"rolekey/internal/paths"
	"rolekey/internal/tpm"
)

// serveTPM answers one request of the daemon, on the connection that systemd passes as standard
// input. It reads no configuration, so that an error in that does not lock the node.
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
