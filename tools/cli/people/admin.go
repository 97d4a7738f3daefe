package people

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/services"
	"rolekey/tools/console"
)

// NewAdminCommand returns the "gnt-cluster admin" command.
func NewAdminCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "admin",
		Short: "Manage the people who have access",
		Example: `  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin add bob --ssh-key bob.pub --from 192.0.2.0/24 --until 90d
  gnt-cluster admin add carol --csr carol.csr >carol.pem
  gnt-cluster admin remove bob`,
	}

	for _, c := range []*cobra.Command{newAdminModifyCommand(a), newAdminRemoveCommand(a), newAdminShowCommand(a)} {
		c.ValidArgsFunction = core.CompleteFromCluster(a, core.FetchAdminNames)
		cmd.AddCommand(c)
	}
	cmd.AddCommand(newAdminAddCommand(a), newAdminListCommand(a), newAdminFoundCommand(a),
		newAdminApplyCommand(a), newAdminCheckCommand(a), newAdminExportCommand(a))
	return cmd
}

func newAdminAddCommand(a *core.App) *cobra.Command {
	var f accessFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "add NAME",
		Short: "Give a person access to the cluster",
		Example: `  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin add bob --ssh-key - --from node:bastion --until "2027-03-01 18:00" <bob.pub
  gnt-cluster admin add dana --ssh-key dana.pub --on tag:db --on node:backup1
  openssl ecparam -name prime256v1 -genkey -noout -out carol.key
  openssl req -new -key carol.key -subj /CN=carol -out carol.csr
  gnt-cluster admin add carol --csr carol.csr --permission write >carol.pem`,
		Args: checkOneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			given := cmd.Flags().Changed
			if !given("csr") && !given("ssh-key") && !given("recipient") {
				return console.UsageErrorf("Give what the person gets: --ssh-key FILE, --csr FILE or --recipient KEY")
			}
			if state.CheckRAPIName(args[0]) != nil {
				// Report the rule for administrators' names here. The master's error would describe the
				// looser rule for the names of API users.
				return console.UsageErrorf("%v", candmap.CheckPersonName(args[0]))
			}

			onlyCSR := !given("ssh-key") && !given("recipient") && !given("from") && !given("until") && !given("on")
			if f.isScope() && !given("permission") {
				f.permission = string(cluster.PermissionRead)
			}
			if onlyCSR && f.s == (core.Submission{}) {
				return issueCertificate(cmd.Context(), a, args[0], &f)
			}

			body, err := f.buildRequest(cmd.Context(), a, given)
			if err != nil {
				return err
			}

			body.New = true
			if onlyCSR && f.s == (core.Submission{DryRun: true}) {
				// The real run would call issueCertificate, which may replace the certificate of an
				// existing person. So the dry run must accept an existing person, too.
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
	cmd.Flags().StringArrayVar(&f.keys, "ssh-key", nil,
		"public SSH key, or a file of keys, to authorize for root on the nodes (repeatable; - for standard input)")
	return cmd
}

// checkOneName requires exactly one argument, like core.ExactArgs(1), for the commands that take keys.
// Its error does not quote the extra arguments, because they may be parts of a private key.
func checkOneName(cmd *cobra.Command, args []string) error {
	if len(args) <= 1 {
		return core.ExactArgs(1)(cmd, args)
	}
	option := "--ssh-key"
	if cmd.Flags().Lookup("add-ssh-key") != nil {
		option = "--add-ssh-key"
	}
	return core.ExplainMisuse(cmd, args, fmt.Sprintf("Too many arguments: want one name. A key follows an option, and a value with blanks needs quotes, "+
		`as in %s FILE or %[1]s "ssh-ed25519 AAAA..."`, option))
}

// issueCertificate has the master issue a certificate to the named person, without any other change of
// access, and prints it. This needs no job.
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
		// The JSON is printed later, together with the findings.
		return nil
	}
	for _, der := range [][]byte{got.Certificate, got.CA} {
		if err := pem.Encode(a.Out, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
			return fmt.Errorf("print certificate: %w", err)
		}
	}
	a.PrintNote("%s may %s until %s. The second certificate is the cluster's CA.", got.Name, got.Permission, console.FormatTime(got.NotAfter))
	return nil
}

func buildAdminPath(name string) string { return "/2/administrators/" + url.PathEscape(name) }

func newAdminModifyCommand(a *core.App) *cobra.Command {
	var f accessFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "modify NAME",
		Short: "Change a person's keys, scope or expiry",
		Example: `  gnt-cluster admin modify alice --add-ssh-key laptop.pub
  gnt-cluster admin modify alice --remove-ssh-key laptop.pub
  gnt-cluster admin modify alice --remove-ssh-key SHA256:uNiVztksCsDhcc0u9e8BgrJXVGDQyGoS7MRTHeBbVEM
  gnt-cluster admin modify bob --until never --from anywhere
  gnt-cluster admin modify dana --on tag:db --on tag:web
  gnt-cluster admin modify dana --on all`,
		Args: checkOneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.mayNarrowSSH() {
				a.Deniable = args
			}

			body, err := f.buildRequest(cmd.Context(), a, cmd.Flags().Changed)
			if err != nil {
				return err
			}
			if body.Empty() && len(f.listClosing()) == 0 {
				return console.UsageErrorf("Please give at least one of the parameters.")
			}

			if body.Certificate != nil && !cmd.Flags().Changed("permission") {
				if err := keepPermission(cmd.Context(), a, args[0], &f, body.Certificate); err != nil {
					return err
				}
			}

			if err := confirmPlaces(cmd.Context(), a, &f, args[0], body.From); err != nil {
				return err
			}

			if body.SSH != nil || len(body.RemoveSSH) > 0 {
				if err := a.Connect(cmd.Context()); err != nil {
					return err
				}
				warnOfOwnKey(cmd.Context(), a, f.s, matchRemovedKeys(args[0], body))
			}

			return changeAccess(cmd.Context(), a, &f, args[0], wire.TeamModify, body)
		},
	})

	f.addFlags(cmd)
	s := cmd.Flags()
	s.StringArrayVar(&f.keys, "ssh-key", nil, "replace all of the person's SSH keys with this public key or file of keys (repeatable; - for standard input)")
	s.StringArrayVar(&f.addKeys, "add-ssh-key", nil, "add a public SSH key, or a file of keys (repeatable; - for standard input)")
	s.StringArrayVar(&f.removeKeys, "remove-ssh-key", nil, "SSH key to remove: its SHA256 or MD5 fingerprint, the public key, its file, or all (repeatable)")
	f.addForceFlag(cmd)
	f.addClosingFlags(cmd)
	return cmd
}

// keepPermission chooses the permission of a person's new certificate when --permission was not given,
// and stores the choice in set.Permission. It copies the permission of the person's current
// certificate. Without a current certificate, a person who is limited to some nodes gets "read". For
// anyone else, set.Permission is left unchanged.
func keepPermission(ctx context.Context, a *core.App, name string, f *accessFlags, set *wire.AdministratorSet) error {
	p, err := fetchPerson(ctx, a, name)
	if err == nil && p.Permission != nil {
		set.Permission = *p.Permission
	} else if f.isScope() || (len(f.on) == 0 && len(p.On) > 0) {
		set.Permission = cluster.PermissionRead
	}
	return err
}

func newAdminRemoveCommand(a *core.App) *cobra.Command {
	var f accessFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a person and revoke their access on all nodes",
		Example: `  gnt-cluster admin remove alice
  gnt-cluster admin remove alice --unmanaged-too --kill-processes --dry-run
  gnt-cluster admin remove alice --json | jq '.remaining[]'`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			a.Deniable = args
			if err := a.Connect(cmd.Context()); err != nil {
				return err
			}

			warnOfOwnKey(cmd.Context(), a, f.s, func(person string, _ wire.PersonKey) bool { return person == args[0] })
			return changeAccess(cmd.Context(), a, &f, args[0], wire.TeamRemove, nil)
		},
	})

	f.s.AddFlags(cmd)
	f.addForceFlag(cmd)
	f.addClosingFlags(cmd)
	return cmd
}
