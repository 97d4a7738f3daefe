package command

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/recipients"
	"rolekey/sshkeys"
	"rolekey/tools/ganeti/adopt"
	"rolekey/tools/help"
)

const maxAdminKeys = 256 << 10

type adoptFlags struct {
	dryRun, peopleOnly, force bool
	name                      string
	recipients                []string
	admins, sshKeys           []string
}

func (f *adoptFlags) addFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.BoolVar(&f.dryRun, "dry-run", false, "run the checks and show what would be done, but change nothing")
	s.BoolVar(&f.peopleOnly, "people-only", false, "manage only people and grants; Ganeti keeps managing its own SSH keys")
	s.BoolVarP(&f.force, "force", "f", false, "do not ask for confirmation")
	help.OfferYes(cmd, &f.force)
	s.StringVar(&f.name, "name", "", "name of Rolekey's cluster (default: that of Ganeti's)")
	s.StringArrayVar(&f.recipients, "recovery-recipient", nil,
		"age, SSH or OpenPGP public key, or a file of such keys, to encrypt the recovery key to (repeatable)")
	s.StringArrayVar(&f.admins, "admin", nil, "name of a first administrator; add others with rolekey cluster admin")
	s.StringArrayVar(&f.sshKeys, "ssh-key", nil, "with --admin: the administrator's public SSH key, or a file of keys (repeatable)")
}

// readOptions converts the flags to adopt.Options. It reads and validates all keys up front, so that a
// bad key is rejected before anything changes.
func (f *adoptFlags) readOptions(stdin io.Reader, now time.Time) (opts adopt.Options, err error) {
	opts.Mode = cluster.GanetiFull
	if f.peopleOnly {
		opts.Mode = cluster.GanetiPeopleOnly
	}

	if !f.force && !f.dryRun && slices.ContainsFunc(slices.Concat(f.recipients, f.sshKeys), namesStdin) {
		return opts, usageErrorf("Standard input has a key, so it cannot have the answer to the question: give --force, or a file")
	}

	if f.name != "" {
		if opts.Name, err = cluster.ParseName(f.name); err != nil {
			return opts, usageErrorf("--name: %v", err)
		}
	}

	if opts.Recipients, err = readRecipients(f.recipients, stdin, now); err != nil {
		return opts, err
	}
	opts.Admin, err = f.readAdmin(stdin)
	return opts, err
}

func namesStdin(given string) bool {
	path, _ := pubkeys.FindFile(given)
	return path == "-"
}

func readRecipients(values []string, stdin io.Reader, now time.Time) (texts []string, err error) {
	for _, given := range values {
		var keys []recipients.Recipient
		in, err := pubkeys.Load(given, stdin, recipients.MaxText)
		if err == nil {
			keys, err = recipients.AcceptAll(in.Data, now)
		}
		if err != nil {
			return nil, explainKeyOption("--recovery-recipient", in, err)
		}

		for _, key := range keys {
			if !slices.Contains(texts, key.Text) {
				texts = append(texts, key.Text)
			}
		}
	}

	if len(texts) > recipients.MaxKeys {
		return nil, usageErrorf("--recovery-recipient: more than %d keys are given", recipients.MaxKeys)
	}
	return texts, nil
}

// explainKeyOption returns a usage error for an option with an invalid key. The error includes the file
// name, if any, but not the key text, which may be a private key.
func explainKeyOption(option string, in pubkeys.Input, err error) error {
	return usageErrorf("%s: %v", strings.TrimSpace(option+" "+in.Path), err)
}

func (f *adoptFlags) readAdmin(stdin io.Reader) (*adopt.Admin, error) {
	switch {
	case len(f.admins)+len(f.sshKeys) == 0:
		return nil, nil
	case len(f.admins) != 1 || len(f.sshKeys) == 0:
		return nil, usageErrorf("Give one --admin NAME together with --ssh-key FILE. Add more people afterwards: rolekey cluster admin apply FILE")
	}

	admin := &adopt.Admin{Name: f.admins[0]}
	if err := candmap.CheckPersonName(admin.Name); err != nil {
		return nil, usageErrorf("--admin: %v", err)
	}

	for _, given := range f.sshKeys {
		in, err := pubkeys.Load(given, stdin, maxAdminKeys)
		if err == nil {
			err = addAdminKeys(admin, in.Data)
		}
		if err != nil {
			return nil, explainKeyOption("--ssh-key", in, err)
		}
	}
	return admin, nil
}

func addAdminKeys(admin *adopt.Admin, text []byte) error {
	keys, err := pubkeys.Parse(text)
	if err != nil {
		return err
	}

	for _, k := range keys {
		key := sshkeys.KeyOf(k.Public)
		if _, err = k.ParseOptions(); err == nil {
			err = sshkeys.CheckPersonKey(key, cluster.DefaultMinRSABits)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", k.Line, err)
		}

		admin.Keys = fmt.Appendln(admin.Keys, strings.TrimSpace(strings.Join(k.Options, ",")+" "+k.String()+" "+k.Comment))
		admin.Fingerprints = append(admin.Fingerprints, key.Fingerprint())
	}
	return nil
}

// warnOfEmergencyKeys prints a warning for each of admin's SSH keys whose comment labels it as an
// emergency key.
func warnOfEmergencyKeys(w io.Writer, admin *adopt.Admin) {
	if admin == nil {
		return
	}
	keys, _ := pubkeys.Parse(admin.Keys) // addAdminKeys has already validated these keys
	for _, k := range keys {
		if pubkeys.IsEmergencyComment(k.Comment) {
			fmt.Fprintf(w, "Warning: --ssh-key %s: %s\n", sshkeys.KeyOf(k.Public).Fingerprint(), pubkeys.EmergencyWarning)
		}
	}
}
