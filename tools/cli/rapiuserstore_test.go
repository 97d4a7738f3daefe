package cli

import (
	"context"
	"io"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/suite"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
)

func TestImportRefusesMalformedLines(t *testing.T) {
	m := rapiMaster(t, 1)
	for _, line := range []string{
		"alice:secret123", "alice:secret123 write", "secret123", "secret123 alice admin", "alice=secret123 read admin", "alice {secret123}x",
		"alice,secret123 {HA1}0", "secret123 a\nsecret123 b", "ä=secret123 write", "a/b secret123", ". secret123", ".. secret123",
	} {
		r := m.run(Cluster, "rapi-user", "import", m.file("users", "bob long-enough\n"+line))
		if r.code != ExitFailed || !strings.Contains(r.err, "Nothing was changed") || strings.Contains(r.out+r.err, "secret123") {
			t.Errorf("%q: %+v", line, r)
		}
	}
	if got := m.want(Cluster, "rapi-user", "list", "--no-headers"); got != "" {
		t.Errorf("users: %q", got)
	}
}

// disturbedBackend calls disturb before each change, with the number of the change.
type disturbedBackend struct {
	*rapitest.Backend
	changes int
	disturb func(change int) error
}

func (b *disturbedBackend) Change(ctx context.Context, kind string, body any, actor, request string) error {
	b.changes++
	if err := b.disturb(b.changes); err != nil {
		return err
	}
	return b.Backend.Change(ctx, kind, body, actor, request)
}

// TestImportIsAllOrNothing disturbs the import after its first new user.
func TestImportIsAllOrNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		code        cluster.Code // of the master; empty: a signal
		users, says string
	}{
		"signal":     {"", "new1 write new2 write old write", ""},
		"election":   {cluster.CodeNoQuorum, "new1 write new2 write old write", ""},
		"refusal":    {cluster.CodeConflict, "old read", "Nothing was changed"},
		"new master": {cluster.CodeNotMaster, "new1 write old read", "imported: 2, perhaps 3"},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		m := newMachine(t)
		m.b = rapitest.New(t, 1)
		m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		rapitest.ServeUnix(t, m.at.MasterdSock(), rapi.New(&disturbedBackend{Backend: m.b, disturb: func(change int) error {
			if change != 3 {
				return nil
			}
			if c.code == "" {
				interrupt()
				return nil
			}
			refusal := &cluster.Error{Code: c.code, Message: "refused", Node: "node2"}
			if c.code == cluster.CodeNotMaster {
				m.b.Fail(nil, refusal)
			}
			return refusal
		}}, m.b.Now))
		m.want(Cluster, "rapi-user", "import", m.file("users", "old long-enough"))
		var said strings.Builder
		file := m.file("users", "old long-enough write\nnew1 long-enough write\nnew2 long-enough write")
		code := Run(ctx, Cluster, []string{"--root", m.at.Root, "rapi-user", "import", file}, io.Discard, &said)
		m.b.Fail(nil, nil)
		got := strings.Join(strings.Fields(m.want(Cluster, "rapi-user", "list", "--no-headers", "-o", "name,permission")), " ")
		if got != c.users || (code == ExitOK) != (c.says == "") || !strings.Contains(said.String(), c.says) {
			t.Errorf("%s: exit code %d, users %q\n%s", name, code, got, &said)
		}
	}
}
