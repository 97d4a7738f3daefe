package people

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/complete"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/cli/services"
	"rolekey/tools/internal/jobend"
	"rolekey/tools/internal/output"
)

// NewAdminCommand returns the command admin.
func NewAdminCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "admin",
		Short: "Manage administrators: their SSH keys, certificates and recipient keys",
		Long: `An administrator is a person with access to the cluster: by SSH as root to all nodes or to
those that --on selects, and with a certificate to the remote API. Nobody distributes or
removes keys by hand: the nodes take them from the candidate map, and a removed person is
refused as soon as the command has finished.

For the remote API, administrators make a key and a certificate request on a workstation,
and root on the master signs the request. Then the gnt commands work from that
workstation, with --rapi, --cert and --key.

Only root on the master can change administrators.`,
		Example: `  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin add bob --ssh-key bob.pub --from 192.0.2.0/24 --until 90d
  gnt-cluster admin add carol --csr carol.csr >carol.pem
  gnt-cluster admin remove bob`,
	}
	for _, c := range []*cobra.Command{newAdminModifyCommand(a), newAdminRemoveCommand(a), newAdminShowCommand(a)} {
		c.ValidArgsFunction = complete.FromCluster(a, complete.FetchAdminNames)
		cmd.AddCommand(c)
	}
	cmd.AddCommand(newAdminAddCommand(a), newAdminListCommand(a), newAdminFoundCommand(a), newAdminApplyCommand(a), newAdminExportCommand(a))
	return cmd
}

func newAdminAddCommand(a *core.App) *cobra.Command {
	var f accessFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "add NAME",
		Short: "Give a person access to the cluster",
		Long: `Gives a person access by SSH (--ssh-key), to the remote API (--csr), or to encrypted
secrets (--recipient), and waits until all nodes that answer have the new candidate map.
Exit code 3 means that some did not answer; the command names them. If the person exists
and the command limits the access further, it exits as admin modify does.

--ssh-key takes a public key, or a file of such keys: as ssh-keygen or PuTTY saves them, or
an authorized_keys file. Of its options, only verify-required and no-touch-required are
accepted. The private key stays with its owner.

--on gives the person a scope: the keys open only the selected nodes, and of those only the
ones that root has set to --master-capable=no. The command names the others. A person with
a scope has no recipient key, and at most the permission read.

--csr signs the key of a certificate request (PKCS#10, PEM or DER). The command prints the
certificate, and then the CA certificate that verifies the cluster's own servers. An
earlier certificate of the same person is refused from then on.`,
		Example: `  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin add bob --ssh-key - --from node:bastion --until "2027-03-01 18:00" <bob.pub
  gnt-cluster admin add dana --ssh-key dana.pub --on tag:db --on node:backup1
  openssl ecparam -name prime256v1 -genkey -noout -out carol.key
  openssl req -new -key carol.key -subj /CN=carol -out carol.csr
  gnt-cluster admin add carol --csr carol.csr --permission write >carol.pem`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			given := cmd.Flags().Changed
			if !given("csr") && !given("ssh-key") && !given("recipient") {
				return core.UsageErrorf("Give what the person gets: --ssh-key FILE, --csr FILE or --recipient KEY")
			}
			onlyCSR := !given("ssh-key") && !given("recipient") && !given("from") && !given("until") && !given("on")
			if f.isScope() && !given("permission") {
				f.permission = string(cluster.PermissionRead)
			}
			if onlyCSR && f.s == (jobrun.Submission{}) {
				return issueCertificate(cmd.Context(), a, args[0], &f)
			}
			body, err := f.buildRequest(cmd.Context(), a, given)
			if err != nil {
				return err
			}
			body.New = true
			if onlyCSR && f.s == (jobrun.Submission{DryRun: true}) { // certify replaces a certificate, so its dry run must allow that
				_, missing := fetchPerson(cmd.Context(), a, args[0])
				body.New = missing != nil
			}
			if err := confirmPlaces(cmd.Context(), a, &f, args[0], body.From); err != nil {
				return err
			}
			return changeAccess(cmd.Context(), a, &f, args[0], wire.TeamAdd, body)
		},
	})
	f.addFlags(cmd)
	f.addForceFlag(cmd)
	cmd.Flags().StringArrayVar(&f.keys, "ssh-key", nil, "public SSH key, or a file of such keys; they open root's account on the nodes (repeatable; -: standard input)")
	return cmd
}

// issueCertificate only issues a certificate. It needs no job, and works at every feature level.
func issueCertificate(ctx context.Context, a *core.App, name string, f *accessFlags) error {
	set, err := f.buildCertificateRequest(a)
	if err != nil {
		return err
	}
	var got wire.AdministratorCert
	if err := a.Client.Call(ctx, http.MethodPut, buildAdminPath(name), set, &got); err != nil {
		return err
	}
	if err := printCertified(a, got); err != nil {
		return err
	}
	return services.AwaitRevoked(ctx, a, got)
}

func printCertified(a *core.App, got wire.AdministratorCert) error {
	if a.AsJSON {
		return nil // the JSON follows with the findings
	}
	for _, der := range [][]byte{got.Certificate, got.CA} {
		if err := pem.Encode(a.Out, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
			return fmt.Errorf("print certificate: %w", err)
		}
	}
	a.PrintNote("%s may %s until %s. The second certificate is the cluster's CA.", got.Name, got.Permission, output.FormatTime(got.NotAfter))
	return nil
}

func buildAdminPath(name string) string { return "/2/administrators/" + url.PathEscape(name) }

func newAdminModifyCommand(a *core.App) *cobra.Command {
	var f accessFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "modify NAME",
		Short: "Change the access of a person",
		Long: `Changes only what the options name; --on replaces the whole scope. The command waits as
admin add does.
If it takes a key away or limits the access, it lists what remains and exits with 3, as
admin remove does. --unmanaged-too and --kill-processes act on the keys that the person
has lost, by this command or earlier.`,
		Example: `  gnt-cluster admin modify alice --add-ssh-key laptop.pub
  gnt-cluster admin modify alice --remove-ssh-key laptop.pub
  gnt-cluster admin modify alice --remove-ssh-key SHA256:uNiVztksCsDhcc0u9e8BgrJXVGDQyGoS7MRTHeBbVEM
  gnt-cluster admin modify bob --until never --from anywhere
  gnt-cluster admin modify dana --on tag:db --on tag:web
  gnt-cluster admin modify dana --on all`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.mayNarrowSSH() {
				a.Deniable = args
			}
			body, err := f.buildRequest(cmd.Context(), a, cmd.Flags().Changed)
			if err != nil {
				return err
			}
			if body.Empty() && len(f.listClosing()) == 0 {
				return core.UsageErrorf("Please give at least one of the parameters.")
			}
			if body.Certificate != nil && !cmd.Flags().Changed("permission") {
				if err := keepPermission(cmd.Context(), a, args[0], &f, body.Certificate); err != nil {
					return err
				}
			}
			if err := confirmPlaces(cmd.Context(), a, &f, args[0], body.From); err != nil {
				return err
			}
			return changeAccess(cmd.Context(), a, &f, args[0], wire.TeamModify, body)
		},
	})
	f.addFlags(cmd)
	s := cmd.Flags()
	s.StringArrayVar(&f.keys, "ssh-key", nil, "public SSH key, or a file of such keys, instead of the present ones (repeatable; -: standard input)")
	s.StringArrayVar(&f.addKeys, "add-ssh-key", nil, "one more public SSH key, or a file of such keys (repeatable; -: standard input)")
	s.StringArrayVar(&f.removeKeys, "remove-ssh-key", nil, "SSH key to remove: its SHA256 or MD5 fingerprint, the public key, its file, or all (repeatable)")
	f.addForceFlag(cmd)
	f.addClosingFlags(cmd)
	return cmd
}

// keepPermission gives a new certificate the permission of the person's present one, if there
// is one. The first certificate of a person with a scope gets read.
func keepPermission(ctx context.Context, a *core.App, name string, f *accessFlags, set *wire.AdministratorSet) error {
	p, err := fetchPerson(ctx, a, name)
	if err == nil && p.Permission != nil {
		set.Permission = *p.Permission
	} else if f.isScope() || len(f.on) == 0 && len(p.On) > 0 {
		set.Permission = cluster.PermissionRead
	}
	return err
}

func newAdminRemoveCommand(a *core.App) *cobra.Command {
	var f accessFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a person, who is refused everywhere from then on",
		Long: `Removes all access of a person. When the command has finished, all nodes that answered
refuse the person's SSH keys and have ended their sessions, and the remote API refuses the
certificate.

The command lists the access that remains: on which node, why, until when, and the command
that closes it. The exit code is 3 while something remains on a node of the cluster, such
as one that is offline, a line in authorized_keys that Rolekey did not write, or a locked
disk that the person's recipient key opens. Repeat the command to see the present list.

--unmanaged-too and --kill-processes also work after the removal. They act once: repeat
them for nodes that the command names as not reached. Try them with --dry-run first,
because a session may have started a service, or a tmux that others use.`,
		Example: `  gnt-cluster admin remove alice
  gnt-cluster admin remove alice --unmanaged-too --kill-processes --dry-run
  gnt-cluster admin remove alice --json | jq '.remaining[]'`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			a.Deniable = args
			level, err := a.FetchFeatureLevel(cmd.Context())
			if err != nil {
				return err
			}
			if level < state.LevelPeople {
				return removeCertificate(cmd.Context(), a, args[0], &f)
			}
			return changeAccess(cmd.Context(), a, &f, args[0], wire.TeamRemove, nil)
		},
	})
	f.s.AddFlags(cmd)
	f.addForceFlag(cmd)
	f.addClosingFlags(cmd)
	return cmd
}

// removeCertificate removes a person at the feature levels at which people have only
// certificates. The masters of these levels ignore a dry run, so it sends none.
func removeCertificate(ctx context.Context, a *core.App, name string, f *accessFlags) (err error) {
	switch {
	case len(f.listClosing()) > 0:
		return core.UsageErrorf("--%s is for SSH keys, which people have from feature level %d on", f.listClosing()[0], state.LevelPeople)
	case f.s.DryRun:
		_, err = fetchPerson(ctx, a, name)
	default:
		err = jobrun.ChangeLogin(ctx, a, http.MethodDelete, buildAdminPath(name), nil)
	}
	if err == nil && a.AsJSON {
		return a.End(ctx, jobend.Ending{JSON: accessChanged{Name: name, Changes: [][2]string{{"certificate", "none"}}, Unreachable: []wire.Unreachable{}, Remaining: remaining.List{}}})
	}
	if err == nil && f.s.DryRun {
		a.PrintResult("Dry run: would remove administrator %s", name)
	}
	return err
}
