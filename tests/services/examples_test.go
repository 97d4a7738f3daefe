package services

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/tests/internal/example"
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
	own := new(machines)
	t.Cleanup(func() {
		if err := own.end(); err != nil {
			t.Error(err)
		}
	})
	w := start(t, own)
	w.sh("node2", "systemctl start postgresql@15-main.service")
	w.followSection("Apply the grants")
	w.followSection("Configure the server")
	w.followSection("Connect")
	w.sh("node3", "cp -rL "+grantDir("postgres-client")+" /root/copy")
	w.followSection("Revoke the client")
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

// followSection installs the files and runs the commands in a section of the example.
func (w *world) followSection(title string) {
	w.T.Helper()
	names := strings.NewReplacer(".example.com", ".example")
	for _, a := range example.ListActions(w.T, "../../examples/postgresql/README.rst", title) {
		if a.Path != "" {
			w.write(a.Where, a.Path, names.Replace(a.Text))
		} else {
			w.T.Logf("%s# %s\n%s", a.Where, a.Command, w.sh(a.Where, "cd /root; "+names.Replace(a.Command)))
		}
	}
}
