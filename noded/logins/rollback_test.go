package logins

import (
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"go.uber.org/zap/zaptest"

	"rolekey/internal/atomicfile"
	"rolekey/noded/system"
	"rolekey/tests/harness/rollbacktest"
)

// releasedRecord is logins.json as releases 0.4.0 and 0.5.0 know it.
type releasedRecord[Login login040 | login050] struct {
	Format  int
	Boot    string
	Audited int64 `json:"audited_ns"`
	Doubts  map[string]map[string]string
	Logins  map[string]Login
}

type login040 struct {
	Keys            []string
	Method, Session string
	Partial         bool
	Earliest        int64 `json:"earliest_ns"`
	Latest          int64 `json:"latest_ns"`
}

type login050 struct {
	login040
	Logged          bool
	Certified, From string
}

// The same login, with all members of this release and of 0.4.0.
var (
	completeLogin = knownLogin{
		Keys: []string{"SHA256:a"}, Method: "publickey", Partial: true, Session: "c17", Earliest: 1, Latest: 2,
		Logged: true, Certified: "SHA256:a", From: netip.MustParseAddrPort("192.0.2.1:4000"),
	}
	loginIn040 = login040{Keys: []string{"SHA256:a"}, Method: "publickey", Partial: true, Session: "c17", Earliest: 1, Latest: 2}
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[revocation, struct {
		From, Keys []string
		Limits     map[string][]string
	}](t)
	rollbacktest.CheckFile[recordFile, releasedRecord[login050]](t)

	path := saveCompleteLogin(t)
	if got := readAs040(t, path)["a"]; !reflect.DeepEqual(got, loginIn040) {
		t.Errorf("0.4.0 reads %+v, want %+v", got, loginIn040)
	}
	wantStoredLogin(t, path, completeLogin)
}

func TestRecordOf050IsSplitAtTheStart(t *testing.T) {
	for boot, want := range map[string]knownLogin{system.ReadBootID(): completeLogin, "an earlier boot": {}} {
		path := filepath.Join(t.TempDir(), "logins.json")
		writeAsRelease(t, path, boot, map[string]login050{"a": {loginIn040, true, "SHA256:a", "192.0.2.1:4000"}})
		wantStoredLogin(t, path, want)
		if got := readAs040(t, path)["a"]; !slices.Equal(got.Keys, want.Keys) {
			t.Errorf("0.4.0 reads the keys %q, want %q", got.Keys, want.Keys)
		}
		wantStoredLogin(t, path, want)
	}
}

func TestDetailsReturnAfterRollback(t *testing.T) {
	otherKey, unconfirmed := loginIn040, completeLogin
	otherKey.Keys = []string{"SHA256:b"}
	unconfirmed.Keys, unconfirmed.Logged, unconfirmed.Certified = otherKey.Keys, false, ""
	for name, c := range map[string]struct {
		written map[string]login040
		want    knownLogin
	}{
		"the release kept the login":    {map[string]login040{"a": loginIn040}, completeLogin},
		"the release dropped the login": {nil, completeLogin},
		"the release found another key": {map[string]login040{"a": otherKey}, unconfirmed},
	} {
		t.Run(name, func(t *testing.T) {
			path := saveCompleteLogin(t)
			writeAsRelease(t, path, system.ReadBootID(), c.written)
			wantStoredLogin(t, path, c.want)
		})
	}
}

func TestUnusableDetailsLoseNoKey(t *testing.T) {
	want := completeLogin
	want.Logged, want.Certified, want.From = false, "", netip.AddrPort{}
	for _, text := range []string{"", `{"format":2}`, `{"format":1,"boot":"earlier","logins":{"a":{"keys":["SHA256:a"],"logged":true}}}`} {
		path := saveCompleteLogin(t)
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), "logins-details.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		wantStoredLogin(t, path, want)
	}
}

func loadRecord(t *testing.T, path string) *record {
	r := &record{path: path, log: zaptest.NewLogger(t)}
	r.load()
	return r
}

func saveCompleteLogin(t *testing.T) (path string) {
	r := loadRecord(t, filepath.Join(t.TempDir(), "logins.json"))
	r.setLogin("a", completeLogin)
	r.save()
	return r.path
}

func wantStoredLogin(t *testing.T, path string, want knownLogin) {
	t.Helper()
	if got, _ := loadRecord(t, path).findLogin("a"); !reflect.DeepEqual(got, want) {
		t.Errorf("after a restart the login is %+v, want %+v", got, want)
	}
}

func readAs040(t *testing.T, path string) map[string]login040 {
	t.Helper()
	var file releasedRecord[login040]
	if _, err := atomicfile.ReadFormat(path, 1, &file); err != nil {
		t.Fatal("0.4.0 refuses the file:", err)
	}
	return file.Logins
}

func writeAsRelease[Login login040 | login050](t *testing.T, path, boot string, logins map[string]Login) {
	t.Helper()
	if err := atomicfile.WriteJSON(path, releasedRecord[Login]{Format: 1, Boot: boot, Logins: logins}); err != nil {
		t.Fatal(err)
	}
}
