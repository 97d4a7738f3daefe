package keys

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/cluster/settings"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// renewFlags are the flags of gnt-cluster renew-crypto.
type renewFlags struct {
	wire.Renew
	core.Submission
	all, force, verbose   bool
	kind                  string
	bits                  int
	certFile, keyFile     string
	status, abort, resume bool
}

// NewRenewCommand returns the command "gnt-cluster renew-crypto".
func NewRenewCommand(a *core.App) *cobra.Command {
	f := renewFlags{Submission: core.Submission{Plain: true}}
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "renew-crypto",
		Short: "Replace keys and certificates without stopping the cluster",
		Example: `  gnt-cluster renew-crypto --new-ssh-keys --ssh-key-type=ed25519
  gnt-cluster renew-crypto --new-node-certificates --node node3.example.org
  gnt-cluster renew-crypto --rapi-certificate /root/rapi.pem
  gnt-cluster renew-crypto --new-service-authorities --step
  gnt-cluster renew-crypto --all --dry-run
  gnt-cluster renew-crypto --status`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return renewCrypto(a, cmd, &f) },
	})

	f.addRenewFlags(cmd)
	return cmd
}

func (f *renewFlags) addRenewFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.BoolVar(&f.ClusterCertificate, "new-cluster-certificate", false, "replace the cluster's certificate authority and the certificates of all nodes")
	s.BoolVar(&f.NodeCertificates, "new-node-certificates", false, "replace the certificates and keys of the nodes")
	s.BoolVar(&f.SSHKeys, "new-ssh-keys", false, "replace the SSH keys of the master candidates")
	s.Var(core.WordFlag{To: &f.kind, Words: core.JoinWords(settings.SSHKeyType)}, "ssh-key-type", "with --new-ssh-keys: type of the keys")
	s.IntVar(&f.bits, "ssh-key-bits", 0, "with --new-ssh-keys: key size in bits")
	s.BoolVar(&f.RAPICertificate, "new-rapi-certificate", false, "replace the remote API's certificates with new ones from the cluster's CA")
	s.StringVar(&f.certFile, "rapi-certificate", "", "install your own certificate for the remote API: a PEM file with its chain and key")
	s.StringVar(&f.keyFile, "rapi-key", "", "with --rapi-certificate: the private key, if it is in a separate file")
	s.BoolVar(&f.GossipKey, "new-gossip-key", false, "replace the key that encrypts gossip between nodes")
	s.BoolVar(&f.SigningKeys, "new-signing-keys", false, "replace the keys with which the voters sign candidate maps")
	s.BoolVar(&f.Authorities, "new-service-authorities", false, "replace the service CAs and the certificates of all services")
	s.BoolVar(&f.all, "all", false, "replace everything that the --new-... options replace, even your own certificate for the remote API")

	s.StringVar(&f.Node, "node", "", "replace only the keys of NODE")
	s.BoolVar(&f.Step, "step", false, "with --new-service-authorities: advance waiting rotations to their next phase")
	s.BoolVar(&f.Now, "now", false, "with --new-service-authorities or --all: do not wait for services to load the new CA")
	s.StringVar(&f.Authority, "authority", "", "with --new-service-authorities: replace only this `CA`")

	s.BoolVarP(&f.force, "force", "f", false, "do not ask for confirmation")
	help.OfferYes(cmd, &f.force)
	s.BoolVarP(&f.verbose, "verbose", "v", false, "show what will be replaced")

	s.BoolVar(&f.status, "status", false, "show the progress of the latest renewal")
	s.BoolVar(&f.abort, "abort", false, "abort the running renewal and go back to the old keys")
	s.BoolVar(&f.resume, "resume", false, "wait for the running renewal")
	f.AddFlags(cmd)
}

func renewCrypto(a *core.App, cmd *cobra.Command, f *renewFlags) error {
	if err := f.checkFlags(cmd); err != nil {
		return err
	}

	switch {
	case f.status:
		return showRenewalStatus(cmd.Context(), a)
	case f.abort:
		return abortRenewal(cmd.Context(), a)
	case f.resume:
		return resumeRenewal(cmd.Context(), a)
	}

	own, err := readOwnCertificate(cmd.Context(), a, f)
	if err != nil {
		return err
	}

	if err := confirmRenewal(cmd.Context(), a, f); err != nil {
		return err
	}
	if err := omitUnmanagedSSHKeys(cmd.Context(), a, f); err != nil {
		return err
	}

	return renewNow(cmd.Context(), a, f, own)
}

// omitUnmanagedSSHKeys excludes the SSH keys from --all if the cluster does not manage SSH keys.
// Otherwise the master would refuse the whole renewal.
func omitUnmanagedSSHKeys(ctx context.Context, a *core.App, f *renewFlags) error {
	if !f.all || f.SSHKeyType != nil || f.SSHKeyBits != nil {
		return nil
	}
	var info wire.Info
	if err := a.Client.Get(ctx, "/2/info", &info); err != nil {
		return err
	}
	f.SSHKeys = info.ModifySSHSetup
	if !f.SSHKeys {
		a.PrintWarning("The cluster does not manage SSH keys, so root's keys are not replaced.")
	}
	return nil
}

// checkFlags refuses invalid combinations of flags, and sets the flags that are implied by others, such
// as by --all.
func (f *renewFlags) checkFlags(cmd *cobra.Command) error {
	modes := 0
	for _, mode := range []bool{f.status, f.abort, f.resume} {
		if mode {
			modes++
		}
	}

	given := cmd.Flags().Changed
	switch asked := f.Any() || f.all || f.certFile != ""; {
	case modes > 1 || (modes == 1 && (asked || f.Step || f.Now || f.Authority != "")):
		return console.UsageErrorf("--status, --abort and --resume are for an existing renewal: give only one of them, and no other option")
	case modes == 1:
		return nil
	case f.RAPICertificate && f.certFile != "":
		return console.UsageErrorf("Only one of the --new-rapi-certificate and --rapi-certificate options can be specified at the same time.")
	case f.keyFile != "" && f.certFile == "":
		return console.UsageErrorf("--rapi-key works only with --rapi-certificate")
	case f.all && f.Node != "":
		return console.UsageErrorf("--all is for the whole cluster; with --node, say what to renew")
	case f.certFile != "" && f.Node != "":
		return console.UsageErrorf("--rapi-certificate is for all nodes")
	case (f.Step || f.Authority != "") && (!f.Authorities || f.all):
		return console.UsageErrorf("--step and --authority work only with --new-service-authorities")
	case f.Now && !f.Authorities && !f.all:
		return console.UsageErrorf("--now works only with --new-service-authorities or --all")
	case !asked:
		return console.UsageErrorf("Please say what to renew, or give --all; see '%s --help'", cmd.CommandPath())
	}

	if f.all {
		f.Renew = wire.Renew{
			ClusterCertificate: true,
			SigningKeys:        true,
			GossipKey:          true,
			SSHKeys:            true,
			RAPICertificate:    f.certFile == "",
			Authorities:        true,
			Now:                f.Now,
		}
	}

	if !f.SSHKeys && (given("ssh-key-type") || given("ssh-key-bits")) {
		return console.UsageErrorf("--ssh-key-type and --ssh-key-bits work only with --new-ssh-keys")
	}
	if given("ssh-key-bits") {
		f.SSHKeyBits = &f.bits
	}
	if given("ssh-key-type") {
		f.SSHKeyType = &f.kind
		_, err := core.ParseKeySpec(f.kind, f.bits)
		return err
	}
	return nil
}

// confirmRenewal asks for confirmation if clients of the remote API will have to be updated. That is
// the case if the renewal replaces a certificate by which these clients identify the cluster. The
// cluster itself keeps running.
func confirmRenewal(ctx context.Context, a *core.App, f *renewFlags) error {
	if f.force || f.DryRun || (!f.ClusterCertificate && !f.RAPICertificate) {
		return nil
	}

	question := "Clients of the remote API that know its certificate will need the new one.\n"
	if f.ClusterCertificate {
		question = "Clients of the remote API that verify it by the cluster's CA certificate will need the new one.\n"
	}
	if f.RAPICertificate {
		question = describeOwnCertificateLoss(ctx, a) + question
	}
	return a.RequireConfirmation(question + "The cluster itself is not interrupted. Continue?")
}

// describeOwnCertificateLoss returns the line that tells the administrator that a renewal deletes their own
// certificate for the remote API. It returns "" if the master says that there is none.
func describeOwnCertificateLoss(ctx context.Context, a *core.App) string {
	var renewals wire.Renewals
	switch err := a.Client.Get(ctx, "/2/renew-crypto", &renewals); {
	case err != nil || renewals.HasOwnCertificate == nil:
		return "If the remote API has a certificate of your own, this deletes it and its key.\n"
	case *renewals.HasOwnCertificate:
		return "This deletes your own certificate for the remote API, and its key.\n"
	}
	return ""
}

// RenewReport is the JSON output of "gnt-cluster renew-crypto".
type RenewReport struct {
	Job         *int64             `json:"job"` // null if no job was necessary
	Own         bool               `json:"rapi_certificate_installed"`
	Unreachable []wire.Unreachable `json:"unreachable"`

	// Incomplete lists the nodes that still have old keys; unreachable nodes are listed separately.
	// Incomplete also lists anyone who may know the new keys but should not.
	Incomplete []string       `json:"incomplete,omitempty"`
	Waiting    []string       `json:"waiting,omitempty"` // unfinished CA rotations
	Remaining  remaining.List `json:"remaining"`
}

func renewNow(ctx context.Context, a *core.App, f *renewFlags, own *ownCertificate) error {
	if !a.IsInteractive() { // on a terminal, the status line shows the progress instead
		a.PrintNote("%s", f.ChooseWording("Replacing the selected keys. Run gnt-cluster verify afterwards.", "Checking what would be replaced."))
	}
	if f.verbose {
		for _, part := range f.listParts() {
			a.PrintNote("To be replaced: %s", part)
		}
	}

	out := RenewReport{Own: own != nil && !f.DryRun, Unreachable: []wire.Unreachable{}, Remaining: remaining.List{}}
	var answer wire.RAPICertificateKnown
	switch {
	case own != nil && f.DryRun:
		if err := a.Client.Call(ctx, http.MethodPut, "/2/rapi-certificate?dry-run=1", &own.body, &answer); err != nil {
			return err
		}
		a.PrintResult("Dry run: would install the certificate of %s for the remote API", f.certFile)
	case own != nil:
		if err := a.Client.Call(ctx, http.MethodPut, "/2/rapi-certificate", &own.body, &answer); err != nil {
			return err
		}
		a.PrintResult("The certificate of %s is installed for the remote API. Each master candidate uses it as soon as it is reachable.", f.certFile)
		a.PrintNote("Workstations must trust the CA of that certificate: name its file as ca in each profile.")
	}

	findings := answer.Known
	if own != nil {
		findings = append(findings, own.warnings...)
	}
	if !f.Any() {
		return a.End(ctx, jobresult.Ending{JSON: out, Findings: findings, DryRun: f.DryRun})
	}

	return core.RunJob(ctx, a, f.Submission, http.MethodPut, "/2/renew-crypto", f.Renew, func(e *jobresult.Ending) error {
		out.Job = &e.Job.ID
		out.Unreachable = e.Job.Unreachable
		out.Remaining = e.Job.Remaining
		out.Incomplete, out.Waiting = e.Job.ListIncomplete(), e.Job.ListWaiting()
		e.JSON = out
		e.Findings = append(e.Findings, findings...)
		if !core.ShortenEnding(a, e) && !e.Job.ListFindings().LeavesOpen() {
			e.Result = f.describeSuccess()
			e.Quiet = true
		}
		return nil
	})
}

// describeSuccess returns the message for a fully completed renewal, for use when the job's log has not
// been shown. It returns "" for a dry run or --step.
func (f *renewFlags) describeSuccess() string {
	if f.DryRun || f.Step {
		return ""
	}

	text := "All requested certificates and keys have been replaced."
	if f.RAPICertificate { // the candidates do not confirm this part
		text += "\nEach master candidate uses a new certificate for the remote API as soon as it is reachable."
	}
	return text
}

// listParts returns the names of what will be replaced.
func (f *renewFlags) listParts() []string {
	var out []string
	for _, p := range []struct {
		asked bool
		what  string
	}{
		{f.ClusterCertificate, "the cluster's CA, and all certificates by it"},
		{f.NodeCertificates && !f.ClusterCertificate, "certificates of nodes"},
		{f.SigningKeys, "signing keys"},
		{f.GossipKey, "the gossip key"},
		{f.SSHKeys, "SSH keys"},
		{f.Authorities, "the authorities for services, and all certificates by them"},
		{f.RAPICertificate, "certificates of the remote API"},
	} {
		if p.asked {
			out = append(out, p.what)
		}
	}
	return out
}
