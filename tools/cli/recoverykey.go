package cli

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/pki"
	"rolekey/rpc"
)

// newKeyFlags are the flags of gnt-cluster recovery-key new.
type newKeyFlags struct {
	keyFlags
	recipients []string
	output     string
	yes        bool
}

func (a *app) newRecoveryKeyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "recovery-key",
		Short:   "Replace the key that saves a cluster after the loss of a majority of its voters",
		Example: "  gnt-cluster recovery-key new --help",
		Args:    exactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.newRecoveryKeyNewCommand())
	return cmd
}

func (a *app) newRecoveryKeyNewCommand() *cobra.Command {
	var f newKeyFlags
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "new --recovery-recipient KEY --recovery-key FILE [--identity FILE]",
		Short: "Make a new recovery key, for other people or because others may know the old one",
		Long: `Makes a new recovery key, which replaces all recovery keys of the cluster. Its private
half is written only once, encrypted to the recipients. The command asks whether a copy
of that file is stored outside this cluster. Only then does it change the candidate map.

The old recovery key must sign the change: give it with --recovery-key, as for
gnt-cluster recover. A cluster without a recovery key needs no such signature. The keys
stay in this process: the daemons get only their signatures.

Run the command on the master, as root. A node that does not answer accepts the old key
until it hears of the new map. So keep the old key until gnt-cluster map shows the new
map on all nodes.

Exit codes: 0 done on all nodes; 3 done, but some nodes did not answer; 1 failed; 13 not
confirmed, and nothing was changed.`,
		Example: `  gnt-cluster recovery-key new --recovery-recipient /root/recovery.pub --recovery-key /mnt/recovery.age --identity /mnt/age.key`,
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.newRecoveryKey(cmd.Context(), f, cmd.InOrStdin())
		},
	})
	f.addFlags(cmd)
	s := cmd.Flags()
	s.StringArrayVar(&f.recipients, "recovery-recipient", nil, "age, ssh or OpenPGP public key, or a file of such keys, to encrypt the new key to (repeatable)")
	s.StringVar(&f.output, "output", "", "file for the encrypted new key (default: in /var/lib/rolekey)")
	s.BoolVar(&f.yes, "yes-do-it", false, "do not ask whether a copy of the new key is stored elsewhere")
	return cmd
}

func (a *app) newRecoveryKey(ctx context.Context, f newKeyFlags, in io.Reader) error {
	if len(f.recipients) == 0 {
		return usageErrorf("Give --recovery-recipient: the public key of someone who can recover the cluster")
	}
	if !f.yes && (f.usesStdin() || slices.ContainsFunc(f.recipients, namesStdin)) {
		return usageErrorf("The command reads a key from standard input, so it cannot ask a question: give --yes-do-it")
	}
	to, err := readRecipientKeys("recovery-recipient", f.recipients, in, a.now())
	if err != nil {
		return err
	}
	old, err := a.readRecoveryKeys(ctx, f.keyFlags, in)
	if err != nil {
		return err
	}
	defer clearKeys(old)
	status, err := a.client.FetchNodeStatus(ctx)
	if err != nil {
		return err
	}
	made, err := pki.NewRecovery(status.Cluster, to.listTexts())
	if err != nil {
		return usageErrorf("%v", err)
	}
	next := candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(made.Public)}}
	if _, err := a.signedRecovery(ctx, next, old); err != nil { // before anything is written
		return err
	}
	path := f.output
	if path == "" {
		path = filepath.Join(a.client.Layout.StateDir(), fmt.Sprintf("recovery-%s.%x.age", status.Cluster, made.Public[:4]))
	}
	if err := storeKey(path, made.Ciphertext); err != nil {
		return err
	}
	a.noteRecoveryReaders(to, path)
	a.printWarning("The new recovery key is in %s\nStore a copy of that file outside this cluster now: without it you cannot recover the cluster.", path)
	if !f.yes && !a.askQuestion(in, "Is a copy stored elsewhere?") {
		if err := os.Remove(path); err != nil {
			a.printWarning("The new key is useless, but its file could not be removed: %v", err)
		}
		return &exitError{ExitDeclined, "Aborted: the old recovery key remains."}
	}
	return a.putRecoveryKey(ctx, next, old)
}

// storeKey writes a new file, and reads it back.
func storeKey(path string, text []byte) error {
	if _, err := os.Lstat(path); err == nil {
		return usageErrorf("%s exists", path)
	}
	if err := atomicfile.Write(path, text, atomicfile.Durable(0o600)); err != nil {
		return fmt.Errorf("store recovery key: %w", err)
	}
	stored, err := os.ReadFile(path)
	if err == nil && !bytes.Equal(stored, text) {
		err = fmt.Errorf("the content of %s is not what was written", path)
	}
	if err != nil {
		return fmt.Errorf("store recovery key: %w", err)
	}
	return nil
}

// signedRecovery gets from the master the map with the new keys, and signs it with the
// old ones.
func (a *app) signedRecovery(ctx context.Context, next candmap.Recovery, old []ed25519.PrivateKey) (rpc.RecoveryKeysRequest, error) {
	var offer rpc.RecoveryKeysReply
	req := rpc.RecoveryKeysRequest{Recovery: next}
	if err := a.askMasterd(ctx, rpc.LocalRecoveryKeys, req, &offer); err != nil {
		return req, err
	}
	sigs, err := signRecovery(offer.Payload, offer.Former, old)
	req.Payload, req.Issued, req.Signatures = offer.Payload, offer.Issued, sigs
	return req, err
}

func (a *app) askMasterd(ctx context.Context, path string, req, reply any) error {
	masterd := a.client.NewMasterdClient()
	defer masterd.Close()
	stop := a.showWait("the master daemon")
	err := masterd.Do(ctx, http.MethodPost, path, req, reply)
	stop()
	if err != nil {
		return a.client.ExplainLocalError(ctx, err)
	}
	return nil
}

// offers is the number of maps that the command signs before it gives up. If the cluster
// changes meanwhile, the map must be made and signed again.
const offers = 10

func (a *app) putRecoveryKey(ctx context.Context, next candmap.Recovery, old []ed25519.PrivateKey) error {
	var done rpc.RecoveryKeysReply
	for try := 1; ; try++ {
		req, err := a.signedRecovery(ctx, next, old)
		if err == nil {
			err = a.askMasterd(ctx, rpc.LocalRecoveryKeys, req, &done)
		}
		if err == nil {
			break
		}
		if code := cluster.CodeOf(err); try == offers || code != cluster.CodeConflict && code != cluster.CodeBadSignature {
			return err
		}
	}
	if a.asJSON {
		if err := a.printJSON(done); err != nil {
			return err
		}
	}
	a.printResult("Map %s contains the new recovery key.", done.Version)
	if len(done.Missed) > 0 {
		a.listNames("These nodes did not answer, and believe the old one until they do:", done.Missed)
		return &exitError{ExitPending, ""}
	}
	return nil
}
