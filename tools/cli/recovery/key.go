package recovery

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
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/finding"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// newKeyFlags are the flags of gnt-cluster recovery-key new.
type newKeyFlags struct {
	core.KeyFlags
	recipients []string
	output     string
	yes        bool
}

// NewRecoveryKeyCommand returns the "gnt-cluster recovery-key" command.
func NewRecoveryKeyCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "recovery-key",
		Short:   "Manage the key that authorizes a recovery or restore",
		Example: "  gnt-cluster recovery-key new --help",
		Args:    core.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newRecoveryKeyNewCommand(a))
	return cmd
}

func newRecoveryKeyNewCommand(a *core.App) *cobra.Command {
	var f newKeyFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "new --recovery-recipient KEY --recovery-key FILE [--identity FILE]",
		Short:   "Replace the recovery key",
		Example: `  gnt-cluster recovery-key new --recovery-recipient /root/recovery.pub --recovery-key /mnt/recovery.age --identity /mnt/age.key`,
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return newRecoveryKey(cmd.Context(), a, f, cmd.InOrStdin())
		},
	})

	f.AddFlags(cmd)
	s := cmd.Flags()
	s.StringArrayVar(&f.recipients, "recovery-recipient", nil, "age, SSH or OpenPGP public key, or a file of such keys, to encrypt the new key to (repeatable)")
	s.StringVar(&f.output, "output", "", "write the encrypted new key to `FILE` (default: in /var/lib/rolekey)")
	s.BoolVar(&f.yes, "yes-do-it", false, "do not ask whether a copy of the new key is stored elsewhere")
	return cmd
}

func newRecoveryKey(ctx context.Context, a *core.App, f newKeyFlags, in io.Reader) error {
	if len(f.recipients) == 0 {
		return console.UsageErrorf("Give --recovery-recipient: the public key of someone who can recover the cluster")
	}
	if !f.yes && (f.UsesStdin() || slices.ContainsFunc(f.recipients, core.NamesStdin)) {
		return console.UsageErrorf("The command reads a key from standard input, so it cannot ask a question: give --yes-do-it")
	}

	to, err := core.ReadRecipientKeys("recovery-recipient", f.recipients, in, a.Now())
	if err != nil {
		return err
	}

	old, err := core.ReadRecoveryKeys(ctx, a, f.KeyFlags, in)
	if err != nil {
		return err
	}
	defer core.ClearKeys(old)

	status, err := a.Client.FetchNodeStatus(ctx)
	if err != nil {
		return err
	}

	made, err := pki.NewRecovery(status.Cluster, to.ListTexts())
	if err != nil {
		return console.UsageErrorf("%v", err)
	}

	next := rpc.RecoveryKeysRequest{
		Recovery:   candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(made.Public)}},
		Recipients: recipients.ListFingerprints(to.ListTexts()...),
	}
	// Check that the old keys can sign the change before the new key is written to disk.
	if _, err := signedRecovery(ctx, a, next, old); err != nil {
		return err
	}

	path := f.output
	if path == "" {
		path = filepath.Join(a.Client.Layout.StateDir(), fmt.Sprintf("recovery-%s.%x.age", status.Cluster, made.Public[:4]))
	}
	if err := storeKey(path, made.Ciphertext); err != nil {
		return err
	}

	core.NoteRecoveryReaders(a, to, path)
	a.PrintWarning("The new recovery key is in %s\nStore a copy of that file outside this cluster now: without it you cannot recover the cluster.", path)
	if !f.yes && !a.AskQuestion(in, "Is a copy stored elsewhere?") {
		if err := os.Remove(path); err != nil {
			a.PrintWarning("The new key is useless, but its file could not be removed: %v", err)
		}
		return &console.ExitError{Code: console.ExitDeclined, Text: "Aborted: the old recovery key remains."}
	}

	return putRecoveryKey(ctx, a, next, old)
}

// storeKey writes an encrypted recovery key to a new file, and reads the file back to verify the
// content. It fails if the path already exists.
func storeKey(path string, text []byte) error {
	if _, err := os.Lstat(path); err == nil {
		return console.UsageErrorf("%s exists", path)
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

// signedRecovery asks the master to prepare a map with the given new recovery keys, and signs that map
// with the old recovery keys. It returns the request with which the caller can submit the signed map.
func signedRecovery(ctx context.Context, a *core.App, next rpc.RecoveryKeysRequest, old []ed25519.PrivateKey) (rpc.RecoveryKeysRequest, error) {
	var offer rpc.RecoveryKeysReply
	req := rpc.RecoveryKeysRequest{Recovery: next.Recovery}
	if err := askMasterd(ctx, a, rpc.LocalRecoveryKeys, req, &offer); err != nil {
		return req, err
	}

	if offer.WantsRecipients {
		req.Recipients = next.Recipients
	}

	sigs, err := signRecovery(offer.Payload, offer.Former, old)
	req.Payload = offer.Payload
	req.Issued = offer.Issued
	req.Signatures = sigs
	return req, err
}

func askMasterd(ctx context.Context, a *core.App, path string, req, reply any) error {
	masterd := a.Client.NewMasterdClient()
	defer masterd.Close()
	stop := a.ShowWait("the master daemon")
	err := masterd.Do(ctx, http.MethodPost, path, req, reply)
	stop()
	if err != nil {
		return a.Client.ExplainLocalError(ctx, err)
	}
	return nil
}

// maxKeyChangeAttempts is the maximum number of attempts to install a new recovery key. If the cluster changes
// between preparing the map and submitting its signatures, the map must be prepared and signed again.
const maxKeyChangeAttempts = 10

func putRecoveryKey(ctx context.Context, a *core.App, next rpc.RecoveryKeysRequest, old []ed25519.PrivateKey) error {
	var done rpc.RecoveryKeysReply
	for try := 1; ; try++ {
		req, err := signedRecovery(ctx, a, next, old)
		if err == nil {
			err = askMasterd(ctx, a, rpc.LocalRecoveryKeys, req, &done)
		}
		if err == nil {
			break
		}
		if code := cluster.CodeOf(err); try == maxKeyChangeAttempts || (code != cluster.CodeConflict && code != cluster.CodeBadSignature) {
			return err
		}
	}

	e := jobresult.Ending{JSON: done, Result: fmt.Sprintf("Map %s contains the new recovery key.", done.Version)}
	for _, node := range done.Missed {
		e.Findings = append(e.Findings, finding.Finding{
			Code:     jobresult.CodeUnconfirmed,
			Severity: finding.Warning,
			Subjects: finding.AboutNode(node, "it does not answer"),
			Text:     "the old recovery key is still accepted",
			Remedies: []finding.Remedy{finding.GiveAdvice("keep the old key until gnt-cluster map shows the new map on all nodes")},
		})
	}

	if len(done.Revoked) > 0 {
		e.Verdict = "Replace it again."
		e.Findings = append(e.Findings,
			describeRevokedReaders("the new recovery key", done.Revoked, "run the command again with the new recovery key and other recipients"))
	}
	return a.End(ctx, e)
}
