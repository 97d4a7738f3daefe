package access

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
)

func TestAuthoritiesHideNoUnreadHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := strings.Fields("a b c d e f g h")
		files := map[string]string{"/etc/passwd": formatPasswd(names...)}
		for _, name := range names {
			files["/home/"+name] = "cert-authority KEY"
		}
		files["/home/h"] += strings.Repeat("#", maxLine+1)

		gaps := new(Accounts).Search(t.Context(), newQuery(t, files)).Unchecked
		failed := slices.DeleteFunc(slices.Clone(gaps), fault.Unchecked.IsLasting)
		if len(failed) != 1 || failed[0].Subject != "h" || !strings.Contains(gaps[1].Reason, "/home/a has cert-authority") {
			t.Errorf("got %+v, want one failure for h, and the files of the others as lasting", gaps)
		}
	})
}

// The master looks for the keys of machines among those that noded does not know.
func TestG4UnknownKeysAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ofPeople []byte
		for range keysOfAccount {
			ofPeople = append(ofPeople, ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey())...)
		}
		q := newQuery(t, map[string]string{"/home/carol": string(ofPeople) + `from="192.0.2.4",command="deploy" KEY`})
		key := q.Lost.People[0]
		q.Lost = RevokedKeys{}
		q.IsPersonKey = func(k cluster.SSHKey) bool { return !k.Equal(key) }
		q.Connections = []rpc.AccountKey{{Account: "carol", Key: key.Fingerprint(), PID: 7}}

		var s Accounts
		s.Search(t.Context(), q) // the account has no privilege yet
		if err := os.WriteFile(q.Paths.In("/etc/group"), []byte("sudo:x:27:carol"), 0o644); err != nil {
			t.Fatal(err)
		}

		isOther := func(k rpc.AccountKey) bool { return k.Key != key.Fingerprint() || k.Privilege == "" }
		if got := slices.DeleteFunc(s.Search(t.Context(), q).Keys, isOther); len(got) != 2 || got[0].PID != 7 {
			t.Errorf("got %+v, want the connection and then the line", got)
		}
	})
}
