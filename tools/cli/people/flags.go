package people

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// accessFlags are the flags of the commands that change the access of a person.
type accessFlags struct {
	csr, permission             string
	days                        int
	keys                        []string
	addKeys                     []string
	removeKeys                  []string
	from, on                    []string
	until                       string
	recipient                   string
	force                       bool
	unmanagedToo, killProcesses bool
	s                           core.Submission
}

func (f *accessFlags) addFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringVar(&f.csr, "csr", "", "certificate request to sign, for the remote API (- for standard input)")
	f.permission = string(cluster.PermissionAdmin)
	s.Var(core.WordFlag{To: &f.permission, Words: core.PermissionWords}, "permission", "with --csr: the certificate's permission in the remote API")
	s.IntVar(&f.days, "days", 365, "how many days the certificate is valid, at most 1825")

	s.StringArrayVar(&f.from, "from", nil, "allow SSH logins only from `SOURCE`: a network, an address, or node:NAME (repeatable; default: anywhere)")
	s.StringArrayVar(&f.on, "on", nil, "the nodes on which the person is root: tag:TAG, node:NAME, all or none (repeatable; default for a new person: all)")
	s.StringVar(&f.until, "until", "",
		"when all access expires: a time such as 2027-03-01 or \"2027-03-01 18:00\" (local), "+
			"a duration such as 90d or 12h, or never")
	s.StringVar(&f.recipient, "recipient", "",
		"public key to which secrets are encrypted for this person: "+
			"an age, SSH or OpenPGP key, or a file with one; none removes it")

	f.s.AddFlags(cmd)
}

func (f *accessFlags) addForceFlag(cmd *cobra.Command) {
	f.s.AddHooksFlag(cmd)
	cmd.Flags().BoolVar(&f.force, "yes-do-it", false,
		"proceed without asking, even if afterwards no administrator can log in to the master or has a recipient key")
}

// addClosingFlags adds --unmanaged-too and --kill-processes, which remove access that outlasts the
// revocation of an SSH key.
func (f *accessFlags) addClosingFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.BoolVar(&f.unmanagedToo, opcode.UnmanagedToo, false, "also comment out the revoked keys in authorized_keys lines that Rolekey did not write")
	s.BoolVar(&f.killProcesses, opcode.KillProcesses, false, "also kill processes left running by sessions of the revoked SSH keys")
}

// listClosing returns the names of the flags --unmanaged-too and --kill-processes, each only if it is
// set.
func (f *accessFlags) listClosing() (names []string) {
	if f.unmanagedToo {
		names = append(names, opcode.UnmanagedToo)
	}
	if f.killProcesses {
		names = append(names, opcode.KillProcesses)
	}
	return names
}

// buildRequest converts the flags into the body of a request that changes a person's access. The
// callback reports whether a flag was set on the command line.
func (f *accessFlags) buildRequest(ctx context.Context, a *core.App, given func(string) bool) (body wire.AdministratorAccess, err error) {
	if err := f.readKeys(a, &body); err != nil {
		return body, err
	}

	if given("from") {
		if body.From, err = f.parseOrigins(); err != nil {
			return body, err
		}
	}
	if given("on") {
		body.On = f.listSelectors()
	}

	if f.until == "never" {
		body.NoEnd = true
	} else if given("until") {
		if body.Until, err = parseUntil(f.until, a.Now()); err != nil {
			return body, err
		}
		warnOfMinutes(a, f.until)
	}

	if given("recipient") {
		if body.Recipient, err = readRecipient(a, f.recipient); err != nil {
			return body, err
		}
	}
	if given("csr") || given("permission") {
		if body.Certificate, err = f.buildCertificateRequest(a); err != nil {
			return body, err
		}
	}

	return body, nil
}

// readKeys reads the keys given with --ssh-key, --add-ssh-key and --remove-ssh-key into body.
func (f *accessFlags) readKeys(a *core.App, body *wire.AdministratorAccess) error {
	keys, err := readSSHKeys(a, f.keys)
	if err != nil {
		return err
	}
	added, err := readSSHKeys(a, f.addKeys)
	if err != nil {
		return err
	}

	if body.Options, err = collectKeyOptions(append(added, keys...)); err != nil {
		return err
	}

	body.Comments = map[string]string{}
	if len(keys) > 0 {
		body.SSH = new(splitComments(keys, body.Comments))
	}
	body.AddSSH = splitComments(added, body.Comments)
	body.RemoveSSH, err = readKeyNames(a, f.removeKeys)
	return err
}

// splitComments returns the given SSH keys without their comments. The comments are stored in the given
// map, indexed by key fingerprint.
func splitComments(list []personKey, comments map[string]string) (keys []cluster.SSHKey) {
	for _, k := range list {
		keys = append(keys, k.SSHKey)
		if text := state.CleanKeyComment(k.comment); text != "" {
			comments[sshkeys.Fingerprint(k.SSHKey)] = text
		}
	}
	return keys
}

// buildCertificateRequest builds the API request for a person's certificate. Without --csr, the request
// only changes the permission of the existing certificate.
func (f *accessFlags) buildCertificateRequest(a *core.App) (*wire.AdministratorSet, error) {
	p, err := cluster.ParsePermission(f.permission)
	if err != nil {
		return nil, console.UsageErrorf("--permission: %v", err)
	}
	set := &wire.AdministratorSet{Permission: p, Days: f.days}
	if f.csr != "" {
		set.CSR, err = readCSR(a, f.csr)
	}
	return set, err
}

// listSelectors returns the node selectors given with --on, or an empty list for "all". Validating them
// is left to the master.
func (f *accessFlags) listSelectors() *[]string {
	if slices.Equal(f.on, []string{state.ScopeAll}) {
		return &[]string{}
	}
	return &f.on
}

// isScope reports whether --on limits the person to some nodes.
func (f *accessFlags) isScope() bool { return len(*f.listSelectors()) > 0 }

func (f *accessFlags) parseOrigins() (*[]string, error) {
	list := []string{}
	for _, from := range f.from {
		if from == "anywhere" && len(f.from) > 1 {
			return nil, console.UsageErrorf("--from anywhere: the other values of --from would have no effect")
		}
		if from != "anywhere" {
			list = append(list, from)
		}
	}
	return &list, nil
}

// readRecipient returns the recipient key given with --recipient as a single line. text is the key
// itself, the name of a file that contains it, or "none", which yields an empty string.
func readRecipient(a *core.App, text string) (*string, error) {
	if text == "none" {
		return new(string), nil
	}
	key, err := core.ReadOneRecipient(a, "recipient", text)
	return &key, err
}

// mayNarrowSSH reports whether the flags of admin modify can take SSH access away.
func (f *accessFlags) mayNarrowSSH() bool {
	return len(f.keys)+len(f.removeKeys) > 0 || f.isScope() ||
		(len(f.from) > 0 && f.from[0] != "anywhere") || (f.until != "" && f.until != "never")
}
