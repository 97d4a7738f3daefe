package recovery

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/atomicfile"
	"rolekey/internal/input/usertext"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/backup"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// NewBackupCommand returns the "gnt-cluster backup" command.
func NewBackupCommand(a *core.App) *cobra.Command {
	var recipients []string
	var f core.KeyFlags
	var verify, sealedKey bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "backup {FILE|-} [--recipient KEY]",
		Short: "Write an encrypted backup of the cluster's state",
		Example: `  gnt-cluster backup /mnt/cluster.backup
  gnt-cluster backup /mnt/cluster.backup --recipient age1qqlongkeyofyours
  gnt-cluster backup - --recipient /root/recovery.pub | ssh vault 'cat > cluster.backup'
  gnt-cluster backup --verify /mnt/cluster.backup --identity /mnt/age.key
  age -d -i ~/.ssh/id_ed25519 cluster.backup | ssh root@node1 gnt-cluster backup --verify -
  gnt-cluster backup --sealed-key /mnt/cluster.backup | gpg -d >/mnt/age.key`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !verify && !sealedKey {
				if err := checkReplaceable(args[0], len(f.Identities) > 0); err != nil {
					return err
				}
			}
			if given := cmd.Flags().Changed; (given("recipient") && (verify || sealedKey)) || (given("identity") && !verify) {
				a.PrintWarning("Ignored: --recipient is for a new backup, and --identity for --verify.")
			}

			switch {
			case args[0] == "":
				return console.UsageErrorf("The name of the file is empty")
			case verify && sealedKey:
				return console.UsageErrorf("Give either --verify or --sealed-key")
			case verify:
				return verifyBackup(cmd.Context(), a, args[0], f, cmd.InOrStdin())
			case sealedKey:
				return printSealedKey(a, args[0], cmd.InOrStdin())
			}
			return writeBackup(cmd.Context(), a, args[0], recipients, cmd.InOrStdin())
		},
	})

	s := cmd.Flags()
	s.StringArrayVar(&recipients, "recipient", nil,
		"age, SSH or OpenPGP public key, or a file of such keys, to encrypt to (repeatable; default: all administrators)")
	s.BoolVar(&sealedKey, "sealed-key", false, "print the age identity for this backup or recovery key, as a message to decrypt with gpg -d")
	s.BoolVar(&verify, "verify", false, "read and check a backup instead of writing one")
	s.StringArrayVar(&f.Identities, "identity", nil,
		"with --verify: file with the age identity or SSH private key that decrypts it; "+
			"- for standard input (repeatable; default: gpg decrypts)")
	return cmd
}

func writeBackup(ctx context.Context, a *core.App, path string, recipients []string, in io.Reader) error {
	to, err := core.ReadRecipientKeys("recipient", recipients, in, a.Now())
	if err != nil {
		return err
	}

	var about rpc.BackupReply
	receive := func(w io.Writer) error {
		c := a.Client.NewMasterdClient()
		defer c.Close()
		defer a.ShowWait("the master daemon")()
		return c.Stream(ctx, http.MethodPost, a.Client.AddReason(rpc.LocalBackup), rpc.BackupRequest{Recipients: to.ListTexts()}, &about, w)
	}

	if path == "-" {
		err = receive(a.SelectRawOutput())
	} else {
		err = writeWhole(path, receive)
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		if _, ok := errors.AsType[*os.PathError](err); !ok {
			return a.Client.ExplainSilence(ctx, err)
		}
	}
	if err != nil {
		return err
	}

	if about.Note != nil {
		recordBackup(ctx, a, about.Note)
		about.Note = nil
	}
	if about.Readers == nil {
		about.Readers = &rpc.BackupReaders{Names: to.ListNames(), Left: []string{}}
	}

	if path != "-" && !a.AsJSON {
		a.PrintNote("Wrote %s.", path)
	}

	e := jobresult.Ending{Findings: listBackupProblems(about), Verdict: "The backup is written, but should be replaced."}
	if a.AsJSON && path != "-" {
		e.JSON = about
	} else {
		printBackup(a, about, path == "-")
	}
	return a.End(ctx, e)
}

// listBackupProblems returns the reasons why the command exits with 3 although it has written the backup.
func listBackupProblems(about rpc.BackupReply) (list finding.List) {
	if !about.Fresh {
		list = append(list, finding.Finding{
			Code:     "backup-cut-off",
			Severity: finding.Warning,
			Text: "this candidate has not heard from a master, so the backup may lack recent changes, " +
				"and be encrypted to a key that has been revoked since",
			Remedies: []finding.Remedy{finding.GiveAdvice("make another backup on the master").WithCondition("if the cluster has one")},
		})
	}
	if len(about.Revoked) > 0 {
		list = append(list, describeRevokedReaders("the backup", about.Revoked, "make another backup without that key, and delete this one"))
	}
	return list
}

// describeRevokedReaders returns the finding that a file, which the phrase what names, is encrypted to
// the revoked SSH keys with the given fingerprints.
func describeRevokedReaders(what string, fingerprints []string, advice string) finding.Finding {
	return finding.Finding{
		Code:     "encrypted-to-revoked-key",
		Severity: finding.Warning,
		Text:     what + " is encrypted to an SSH key that is revoked as a login: " + strings.Join(fingerprints, ", "),
		Remedies: []finding.Remedy{finding.GiveAdvice(advice)},
	}
}

// recordBackupTimeout is how long the command waits for masterd to record on its disk that a backup was
// completed.
const recordBackupTimeout = 2 * time.Second

// recordBackup notifies masterd that the backup has been stored, so that "gnt-cluster status" can show
// it. A failure causes only a warning, since the backup itself is still valid.
func recordBackup(ctx context.Context, a *core.App, note *readiness.BackupNote) {
	ctx, cancel := console.WithPatience(ctx, recordBackupTimeout)
	defer cancel()
	if err := askMasterd(ctx, a, readiness.NotePath, note, &struct{}{}); err != nil {
		a.PrintWarning("The backup is complete, but gnt-cluster status may not show it: %v", cmp.Or(context.Cause(ctx), err))
	}
}

// printBackup prints which map a backup contains, and who can decrypt the backup. The parameter
// piped is true if the backup itself was written to standard output. The description then goes to
// standard error.
func printBackup(a *core.App, about rpc.BackupReply, piped bool) {
	print := a.PrintData
	if piped {
		// Use a warning rather than a note, because it matters for security who can read the backup.
		print = a.PrintWarning
	}

	a.PrintNote("The backup contains map %s (hash %s).", about.Version, about.Hash)
	if to := about.Readers; to != nil {
		for _, r := range to.Names {
			print("Encrypted to %s", r)
		}
		for _, l := range to.Left {
			a.PrintWarning("Not encrypted to %s", l)
		}
	}
}

// printSealedKey prints the OpenPGP message embedded in the backup or recovery key file at path.
// Decrypting that message with gpg yields the age identity that decrypts the file.
func printSealedKey(a *core.App, path string, stdin io.Reader) error {
	file, err := core.OpenInput(path, stdin)
	if err != nil {
		return err
	}
	defer file.Close()

	in := bufio.NewReader(file)
	if start, _ := in.Peek(in.Size()); core.IsPGP(string(start)) {
		return console.UsageErrorf("%s is an OpenPGP message itself: decrypt it with gpg -d", usertext.NameFile(path))
	}

	message, err := backup.OpenPGPMessage(in)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	_, err = a.Out.Write(message)
	return err
}

// writeWhole creates a file at the given path, with the content that the callback writes. The file
// appears atomically, so a partly written file is never visible at that path.
func writeWhole(path string, write func(io.Writer) error) (err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return console.UsageErrorf("%s exists, and is not a regular file; - is standard output", path)
	}

	temp := atomicfile.TempName(path)
	if err := atomicfile.Remove(temp); err != nil {
		return err
	}

	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if failed := (*os.PathError)(nil); errors.As(err, &failed) {
		failed.Path = path // report the path that the user gave, not the temporary name
	}
	if err != nil {
		return err
	}

	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp))
	}

	return atomicfile.SyncDir(filepath.Dir(path))
}

func verifyBackup(ctx context.Context, a *core.App, path string, f core.KeyFlags, in io.Reader) error {
	d, err := core.NewDecrypter(ctx, a, f, in, path)
	if err != nil {
		return err
	}
	defer d.ClearKeys()

	b, err := d.OpenBackup(path)
	if err != nil {
		return err
	}

	if a.AsJSON {
		return a.PrintJSON(b.Header)
	}
	console.WriteItems(a.Out, listBackupItems(b.Header))
	return nil
}

func listBackupItems(h backup.Header) []console.Item {
	return []console.Item{
		{Key: "Cluster", Value: fmt.Sprintf("%s (%s)", h.Name, h.Cluster)},
		{Key: "Made", Value: fmt.Sprintf("%s on %s, by release %s", console.FormatTime(h.Created), h.Node, h.Software)},
		{Key: "Map", Value: fmt.Sprintf("version %s", h.Version)},
		{Key: "Hash", Value: h.Hash.String()},
		{Key: "Raft", Value: fmt.Sprintf("index %d, term %d", h.Index, h.Term)},
		{Key: "Nodes", Value: h.Nodes},
		{Key: "Feature level", Value: h.FeatureLevel},
	}
}
