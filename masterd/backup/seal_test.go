package backup_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/backup"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/tests/harness/suite"
)

// gpg runs GnuPG with a home folder of its own.
func gpg(t *testing.T) func(stdin []byte, args ...string) []byte {
	t.Helper()
	suite.RequirePrograms(t, "gpg")
	home, err := os.MkdirTemp("", "gpg") // t.TempDir is too long for the agent's socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("gpgconf", "--homedir", home, "--kill", "all").CombinedOutput(); err != nil {
			t.Errorf("stop the agent: %v\n%s", err, out)
		}
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	return func(stdin []byte, args ...string) []byte {
		t.Helper()
		cmd := exec.Command("gpg", append([]string{"--homedir", home, "--batch", "--quiet", "--no-tty", "--passphrase", "", "--pinentry-mode", "loopback"}, args...)...)
		cmd.Stdin = bytes.NewReader(stdin)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("gpg %s: %v", strings.Join(args, " "), err)
		}
		return out
	}
}

func administrators(t *testing.T, keys map[string]string) (*state.State, time.Time) {
	t.Helper()
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	for name, key := range keys {
		l.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, Recipient: key}})
	}
	return l.S, l.Now
}

func opens(t *testing.T, sealed []byte, id age.Identity) bool {
	t.Helper()
	r, err := pki.DecryptWith(bytes.NewReader(sealed), []age.Identity{id})
	if err != nil {
		return false
	}
	got, err := io.ReadAll(r)
	return err == nil && string(got) == "the state"
}

// TestEveryAdministratorOpens: one file is for age keys of both kinds, and for OpenPGP keys.
func TestEveryAdministratorOpens(t *testing.T) {
	run := gpg(t)
	run(nil, "--quick-generate-key", "Alice <alice@example.org>", "future-default", "default", "never")
	alice, err := recipients.Parse(string(run(nil, "--export", "--armor", "alice@example.org")))
	if err != nil {
		t.Fatal(err)
	}
	bob, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	carl, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	s, now := administrators(t, map[string]string{"alice": alice.Text, "bob": bob.Recipient().String(), "carl": carl.Recipient().String()})
	to, err := backup.Administrators(s, now)
	if err != nil || len(to.Names) != 3 || len(to.Left) > 0 {
		t.Fatalf("%+v, %v", to, err)
	}
	var out bytes.Buffer
	w, err := backup.Encrypt(&out, to.Keys)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, "the state"); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	message, err := backup.OpenPGPMessage(bytes.NewReader(out.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	ids, err := recipients.Identities(run(message, "--decrypt"), nil)
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	if !opens(t, out.Bytes(), ids[0]) || !opens(t, out.Bytes(), bob) || !opens(t, out.Bytes(), carl) || opens(t, out.Bytes(), stranger) {
		t.Error("not exactly the administrators can open the backup")
	}
	if _, err := backup.OpenPGPMessage(strings.NewReader("age-encryption.org/v1\n-> X25519 AAAA\n")); err == nil {
		t.Error("a damaged header has a message")
	}
}

// TestAdministratorsLeftOut: whose key is unusable, or whose access has ended, is named.
func TestAdministratorsLeftOut(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	s, now := administrators(t, map[string]string{"alice": "age1nonsense"})
	if _, err := backup.Administrators(s, now); err == nil || !strings.Contains(err.Error(), "alice") {
		t.Errorf("nobody can open it: %v", err)
	}
	s, now = administrators(t, map[string]string{"alice": "age1nonsense", "bob": id.Recipient().String(), "carl": id.Recipient().String()})
	s.Admins[2].Until = now.Add(-time.Second)
	to, err := backup.Administrators(s, now)
	if err != nil || len(to.Keys) != 1 || len(to.Left) != 2 || !strings.HasPrefix(to.Left[0], "alice: ") || !strings.HasPrefix(to.Left[1], "carl: all access") {
		t.Errorf("%+v, %v", to, err)
	}
}

// TestG9BackupHidesSecretsOfServices: secrets, and keys of the authorities, are in a backup, and
// only those to whom it is encrypted can read them.
func TestG9BackupHidesSecretsOfServices(t *testing.T) {
	b := sample(t)
	l := &statetest.Lab{TB: t, S: b.State, Now: statetest.Epoch.Add(time.Hour), Term: 1, Index: 100}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	l.Do(state.KindGrants, state.GrantsChange{
		Text: "text", Was: cluster.DigestOf(nil), Config: grants.Config{Authorities: []string{"services"}},
		New: []state.NewRoot{{Authority: "services", Cert: []byte("certificate"), Key: cluster.NewSecret([]byte("key of the authority"))}},
	})
	salted := append(make([]byte, grants.SaltSize), "secret of a service"...)
	l.Do(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "token", Content: cluster.NewSecret(salted)})
	b.State = l.S
	alice, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	key, err := recipients.Parse(alice.Recipient().String())
	if err != nil {
		t.Fatal(err)
	}
	var sealed bytes.Buffer
	w, err := backup.Encrypt(&sealed, []recipients.Recipient{key})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(backup.Write(w, b), w.Close()); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(sealed.Bytes(), []byte("secret of a service")) || bytes.Contains(sealed.Bytes(), []byte("key of the authority")) {
		t.Error("the file shows secrets")
	}
	r, err := pki.DecryptWith(&sealed, []age.Identity{alice})
	if err != nil {
		t.Fatal(err)
	}
	back, err := backup.Read(r)
	if err != nil {
		t.Fatal(err)
	}
	if g := back.State.Grants; !bytes.Equal(g.Value(state.ValueSecret, "token").Content.Reveal(), salted) || string(g.Authority("services").Roots[0].Key.Reveal()) != "key of the authority" {
		t.Error("the backup lacks secrets")
	}
}
