package services

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/tests/harness/example"
)

// TestExamplesHaveValidGrants: each example can be applied alone, and lets no other one's clients in.
func TestExamplesHaveValidGrants(t *testing.T) {
	paths, err := filepath.Glob("../../examples/*/grants.toml")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no example was found: %v", err)
	}
	var recipes strings.Builder
	for _, path := range paths {
		text := example.ReadText(t, path)
		if _, err := grants.Parse(path, text); err != nil {
			t.Error(err)
		}
		if !strings.Contains(path, "kubernetes") { // it includes etcd
			recipes.WriteString(text)
		}
	}
	if _, err := grants.Parse("all recipes", recipes.String()); err != nil {
		t.Error(err)
	}
}

// TestPostgreSQLExample follows examples/postgresql as printed.
func TestPostgreSQLExample(t *testing.T) {
	const readme = "examples/postgresql/README.rst"
	w := startOwnCluster(t)
	w.sh("node2", "systemctl start postgresql@15-main.service")
	w.followSection(readme, "Apply the grants")
	w.followSection(readme, "Configure the server")
	w.followSection(readme, "Connect")
	w.sh("node3", "cp -rL "+grantDir("postgres-client")+" /root/copy")
	w.followSection(readme, "Revoke the client")
	w.gone("node3", "postgres-client")
	w.sh("node3", "sed -i s,"+grantDir("postgres-client")+",/root/copy, /root/.pg_service.conf")
	w.WaitUntil("a copy of the certificate is refused", func(ctx context.Context) error {
		r, err := w.Sh(ctx, "node3", "psql", "service=app", "-c", "select 1")
		if err == nil && (r.Code == 0 || !strings.Contains(r.Stderr, "certificate revoked")) {
			err = fmt.Errorf("%+v", r.Result)
		}
		return err
	})
}

// TestOnlyCandidatesRecipe follows the recipe as printed.
func TestOnlyCandidatesRecipe(t *testing.T) {
	const readme = "examples/nginx/README.rst"
	w := startOwnCluster(t)
	w.followSection(readme, "Apply the grants")
	w.followSection(readme, "Configure the server")

	w.followSection("docs/recipes.rst", "Let only candidates call your program")
	w.gone("node3", "web-client")

	// The copy lacks the root to which the server rotates after a demotion.
	const call = "curl --silent --insecure https://node2.example/ --cert "
	w.WaitUntil("nginx has reloaded, and refuses the copy", func(context.Context) error {
		if got, want := w.sh("node3", call+"/root/copy/both.pem"), "The SSL certificate error"; !strings.Contains(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
	w.sh("node1", call+grantDir("web-client")+"/both.pem --fail")
}

// startOwnCluster starts a cluster that no other test shares.
func startOwnCluster(t *testing.T) *world {
	t.Helper()
	own := new(machines)
	t.Cleanup(func() {
		if err := own.end(); err != nil {
			t.Error(err)
		}
	})
	return start(t, own)
}

// followSection installs the files and runs the commands in a section of a page.
func (w *world) followSection(page, title string) {
	w.T.Helper()
	names := strings.NewReplacer(".example.com", ".example")
	for _, a := range example.ListActions(w.T, "../../"+page, title) {
		if a.Path != "" {
			w.write(a.Where, a.Path, names.Replace(a.Text))
		} else {
			w.T.Logf("%s# %s\n%s", a.Where, a.Command, w.sh(a.Where, "cd /root; "+names.Replace(a.Command)))
		}
	}
}
