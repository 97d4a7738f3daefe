package cli

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

func (a *app) adminCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "admin",
		Short: "Manage administrators: their SSH keys, certificates and recipient keys",
		Long: `An administrator is a person with access to the whole cluster: by SSH as root to all
nodes, and with a certificate to the remote API. Nobody distributes or removes keys by
hand: the nodes take them from the candidate map, and a removed person is refused as soon
as the command has ended.

For the remote API, administrators make a key and a certificate request on a workstation,
and root on the master signs the request. Then the gnt commands work from that
workstation, with --rapi, --cert and --key.

Only root on the master can change administrators.`,
		Example: `  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin add bob --ssh-key bob.pub --from 192.0.2.0/24 --until 90d
  gnt-cluster admin add carol --csr carol.csr >carol.pem
  gnt-cluster admin remove bob`,
	}
	for _, c := range []*cobra.Command{a.adminModify(), a.adminRemove(), a.adminShow()} {
		c.ValidArgsFunction = a.known(a.adminNames)
		cmd.AddCommand(c)
	}
	cmd.AddCommand(a.adminAdd(), a.adminList(), a.adminFound())
	return cmd
}

func (a *app) adminAdd() *cobra.Command {
	var f accessFlags
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "add NAME",
		Short: "Give a person access to the cluster",
		Long: `Gives a person access by SSH (--ssh-key), to the remote API (--csr), or to encrypted
secrets (--recipient), and waits until all nodes that answer have the new candidate map.
Exit code 3 means that some did not answer; the command names them.

--ssh-key takes a public key, or a file with some: as ssh-keygen or PuTTY saves them, or
an authorized_keys file without options. The private key stays with its owner.

--csr signs the key of a certificate request (PKCS#10, PEM or DER). The command prints the
certificate, and then the CA certificate that verifies the cluster's own servers. An
earlier certificate of the same person is refused from then on.`,
		Example: `  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin add bob --ssh-key - --from node:bastion --until "2027-03-01 18:00" <bob.pub
  openssl ecparam -name prime256v1 -genkey -noout -out carol.key
  openssl req -new -key carol.key -subj /CN=carol -out carol.csr
  gnt-cluster admin add carol --csr carol.csr --permission write >carol.pem`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			given := cmd.Flags().Changed
			if !given("csr") && !given("ssh-key") && !given("recipient") {
				return usage("Give what the person gets: --ssh-key FILE, --csr FILE or --recipient KEY")
			}
			onlyCSR := !given("ssh-key") && !given("recipient") && !given("from") && !given("until")
			if onlyCSR && f.s == (submission{}) {
				return a.certify(cmd.Context(), args[0], &f)
			}
			body, err := f.request(cmd.Context(), a, given)
			if err != nil {
				return err
			}
			body.New = true
			if onlyCSR && f.s == (submission{dryRun: true}) { // certify replaces a certificate, so its dry run must allow that
				_, missing := a.fetchPerson(cmd.Context(), args[0])
				body.New = missing != nil
			}
			return a.changeAccess(cmd.Context(), &f, args[0], "Added", body)
		},
	})
	f.add(cmd)
	cmd.Flags().StringArrayVar(&f.keys, "ssh-key", nil, "public SSH key, or file with some; they open root's account on all nodes (repeatable; -: standard input)")
	return cmd
}

// certify only issues a certificate. It needs no job, and works at every feature level.
func (a *app) certify(ctx context.Context, name string, f *accessFlags) error {
	set, err := f.certificate(a)
	if err != nil {
		return err
	}
	var got wire.AdministratorCert
	if err := a.client.call(ctx, http.MethodPut, adminPath(name), set, &got); err != nil {
		return err
	}
	if a.asJSON {
		return a.printJSON(got)
	}
	for _, der := range [][]byte{got.Certificate, got.CA} {
		if err := pem.Encode(a.out, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
			return fmt.Errorf("print certificate: %w", err)
		}
	}
	a.note("%s may %s until %s. The second certificate is the cluster's CA.", got.Name, got.Permission, when(got.NotAfter))
	return nil
}

func adminPath(name string) string { return "/2/administrators/" + url.PathEscape(name) }

func (a *app) adminModify() *cobra.Command {
	var f accessFlags
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "modify NAME",
		Short: "Change the access of a person",
		Long: `Changes what is given, and leaves the rest as it is. The command waits as admin add does.
When it has ended, a removed SSH key is refused by all nodes that answered, and its
sessions have ended.`,
		Example: `  gnt-cluster admin modify alice --add-ssh-key laptop.pub
  gnt-cluster admin modify alice --remove-ssh-key laptop.pub
  gnt-cluster admin modify alice --remove-ssh-key SHA256:uNiVztksCsDhcc0u9e8BgrJXVGDQyGoS7MRTHeBbVEM
  gnt-cluster admin modify bob --until never --from anywhere`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := f.request(cmd.Context(), a, cmd.Flags().Changed)
			if err != nil {
				return err
			}
			if body.Empty() {
				return usage("Please give at least one of the parameters.")
			}
			if body.Certificate != nil && !cmd.Flags().Changed("permission") {
				if err := a.keepPermission(cmd.Context(), args[0], body.Certificate); err != nil {
					return err
				}
			}
			return a.changeAccess(cmd.Context(), &f, args[0], "Modified", body)
		},
	})
	f.add(cmd)
	s := cmd.Flags()
	s.StringArrayVar(&f.keys, "ssh-key", nil, "public SSH key, or file with some, instead of the present ones (repeatable; -: standard input)")
	s.StringArrayVar(&f.addKeys, "add-ssh-key", nil, "one more public SSH key, or file with some (repeatable; -: standard input)")
	s.StringArrayVar(&f.removeKeys, "remove-ssh-key", nil, "SSH key to remove: its SHA256 or MD5 fingerprint, the public key, its file, or all (repeatable)")
	f.forceFlag(cmd)
	return cmd
}

// keepPermission gives a new certificate the permission of the person's present one, if there
// is one.
func (a *app) keepPermission(ctx context.Context, name string, set *wire.AdministratorSet) error {
	p, err := a.fetchPerson(ctx, name)
	if err == nil && p.Permission != nil {
		set.Permission = *p.Permission
	}
	return err
}

func (a *app) adminRemove() *cobra.Command {
	var f accessFlags
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a person, who is refused everywhere from then on",
		Long: `Removes all access of a person. When the command has ended, all nodes that answered
refuse the person's SSH keys and have ended their sessions, and the remote API refuses the
certificate. Exit code 3 means that some nodes did not answer; the command says until when
the keys may still work there.

The command also names lines in authorized_keys files in which the keys still stand
although Rolekey did not write them. Remove these lines yourself.

If the person has a recipient key, and master candidates lock their data, these encrypt it
with new keys. Exit code 3 also means that one of them has not done so yet.`,
		Example: "  gnt-cluster admin remove alice",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			level, err := a.fetchFeatureLevel(cmd.Context())
			if err != nil {
				return err
			}
			if level < state.LevelPeople {
				return a.removeCertificate(cmd.Context(), args[0], f.s)
			}
			return a.changeAccess(cmd.Context(), &f, args[0], "Removed", nil)
		},
	})
	f.s.flags(cmd)
	f.forceFlag(cmd)
	return cmd
}

// removeCertificate removes a person at the feature levels at which people have only
// certificates. The masters of these levels ignore a dry run, so it sends none.
func (a *app) removeCertificate(ctx context.Context, name string, s submission) error {
	if !s.dryRun {
		return a.client.call(ctx, http.MethodDelete, adminPath(name), nil, nil)
	}
	_, err := a.fetchPerson(ctx, name)
	if err == nil {
		a.note("Dry run: would remove administrator %s", name)
	}
	return err
}
