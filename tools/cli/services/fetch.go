package services

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

func newFetchCommand(a *core.App) *cobra.Command {
	var dir string
	var kubectl bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "fetch GRANT {--dir DIR | --kubectl [--dir DIR]}",
		Short: "Fetch your personal certificate to a workstation",
		Example: `  gnt-cluster --profile prod grants fetch postgres --dir ~/.postgresql/prod
  kubectl config set-credentials alice --exec-command gnt-cluster \
    --exec-api-version client.authentication.k8s.io/v1 \
    --exec-interactive-mode Never \
    --exec-arg=--profile=prod,grants,fetch,kubectl,--kubectl`,
		Args:              core.ExactArgs(1),
		ValidArgsFunction: core.CompleteFromCluster(a, core.FetchPersonalGrants),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkFetch(a, args[0], dir, kubectl); err != nil {
				return err
			}

			if kubectl {
				return printExecCredential(cmd.Context(), a, args[0], dir)
			}
			return fetchFiles(cmd.Context(), a, args[0], dir)
		},
	})

	cmd.Flags().StringVar(&dir, "dir", "", "directory for certificate, key and CA certificate; it is created if necessary")
	cmd.Flags().BoolVar(&kubectl, "kubectl", false, "print an ExecCredential for kubectl, and reuse the certificate until it is due for renewal")
	return cmd
}

func checkFetch(a *core.App, grant, dir string, kubectl bool) error {
	switch err := grants.CheckName(grant); {
	case err != nil:
		return console.UsageErrorf("grant: %v", err)
	case dir == "" && !kubectl:
		return console.UsageErrorf("Give --dir DIR or --kubectl")
	case kubectl && a.AsJSON:
		return console.UsageErrorf("--kubectl prints JSON of its own: leave --json out")
	case !a.Client.IsRemote():
		return console.UsageErrorf("This command needs your administrator's certificate, " +
			"even if you are root: give --profile NAME, or --rapi URL --cert FILE --key FILE")
	}
	return nil
}

// fetchedGrant is the JSON output of "gnt-cluster grants fetch".
type fetchedGrant struct {
	Grant    string    `json:"grant"`
	Subject  string    `json:"subject"`
	Serial   string    `json:"serial"`
	NotAfter time.Time `json:"not_after"`
	Dir      string    `json:"dir"`
}

// fetchFiles generates a private key, and has the master issue the user's certificate for the named
// grant. It writes the key and the certificate to the directory dir.
func fetchFiles(ctx context.Context, a *core.App, grant, dir string) error {
	f, err := openFetcher(ctx, a, grant, dir)
	if err != nil {
		return err
	}
	defer f.folder.releaseLock()

	c, err := f.fetchCredential(ctx, client.UnavailableLimit)
	if err != nil {
		return err
	}

	out := fetchedGrant{grant, c.cert.Subject.String(), c.formatSerial(), c.cert.NotAfter, dir}
	if a.AsJSON {
		return a.PrintJSON(out)
	}
	a.PrintNote("The certificate for %s is in %s, and expires at %s.", out.Subject, dir, console.FormatTime(out.NotAfter))
	return nil
}

// printExecCredential acts as a kubectl credential plugin. It prints the user's certificate and key for
// the named grant, in the ExecCredential format. The certificate and the key are cached in dir, or in a
// default directory if dir is empty.
func printExecCredential(ctx context.Context, a *core.App, grant, dir string) error {
	version, err := chooseExecVersion(os.Getenv(execInfoVariable))
	if err != nil {
		return err
	}

	if dir == "" {
		if dir, err = locateCache(a, grant); err != nil {
			return err
		}
	}

	f, err := openFetcher(ctx, a, grant, dir)
	if err != nil {
		return err
	}
	defer f.folder.releaseLock()

	c, err := refreshCredential(ctx, a, f)
	if err != nil {
		return err
	}
	return a.PrintJSON(buildExecCredential(version, c, a.Now()))
}

// refreshCredential returns the cached certificate if the cluster confirms that the certificate is
// current. Otherwise it fetches a new certificate.
//
// The cluster may be unavailable or busy during the check, or during a routine renewal. An unexpired
// cached certificate is then returned anyway. There is no such fallback if the cluster refuses the
// user.
func refreshCredential(ctx context.Context, a *core.App, f *fetcher) (*personCredential, error) {
	stored := f.folder.readCredential()
	if stored == nil || !a.Now().Before(stored.cert.NotAfter) {
		return f.fetchCredential(ctx, client.UnavailableLimit)
	}

	status, err := f.checkCredential(ctx, stored)
	switch {
	case err == nil && status == wire.CertificateCurrent:
		return stored, nil
	case err == nil && status != wire.CertificateDue:
		return f.fetchCredential(ctx, client.UnavailableLimit)
	case err == nil:
		var fresh *personCredential
		if fresh, err = f.fetchCredential(ctx, 0); err == nil {
			return fresh, nil
		}
	}

	if !isTransient(err) || errors.Is(err, context.Canceled) {
		return nil, err
	}
	a.PrintWarning("WARNING: Using the stored certificate, which expires at %s: %v", console.FormatTime(stored.cert.NotAfter), err)
	return stored, nil
}
