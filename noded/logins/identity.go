package logins

import (
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// certainty says how much is known about the way in which a login authenticated.
type certainty int

const (
	unidentified certainty = iota // it may have any key
	narrowed                      // it has no key that is not listed
	exact                         // it has all listed keys, and no other
)

// identity says with which keys or method a login authenticated, and how certain that is.
//
// There are two sources: sshd's entry in the journal, and the file that sshd writes because of
// ExposeAuthInfo. Root in the session can edit the file, so the journal takes precedence. The
// certainty matters in both directions: a wrong key would end a colleague's connection, or leave a
// revoked one open.
type identity struct {
	certainty certainty
	keys      []string // SHA256 fingerprints of the keys that it has or may have
	method    string   // the last one; set only if the identity is exact
}

// deriveIdentity combines the journal and the files. The journal decides, but it has only the last
// method if sshd requires several.
func (l *login) deriveIdentity() identity {
	byFiles := l.auth.deriveIdentity()
	switch {
	case l.logged == nil:
		return byFiles
	case l.auth.own != nil && l.agreesWithJournal(l.auth.own), l.auth.own == nil && byFiles.certainty == exact:
		return byFiles
	case l.logged.Key == "": // a key may have come before the password
		return identity{keys: byFiles.keys}
	}
	keys := []string{l.logged.Key}
	if l.auth.own == nil {
		keys = union(keys, byFiles.keys)
	}
	if l.several && byFiles.certainty == unidentified { // another key may have come before this one
		return identity{keys: keys}
	}
	if len(keys) > 1 {
		return identity{certainty: narrowed, keys: keys}
	}
	return identity{exact, keys, l.logged.Method}
}

// deriveIdentity returns the identity according to the ExposeAuthInfo files alone.
func (a *authInfo) deriveIdentity() (id identity) {
	if a.own != nil {
		return identity{exact, listFingerprints(a.own.keys), a.own.method}
	}
	for _, f := range a.possible {
		id.keys = union(id.keys, listFingerprints(f.keys))
	}
	switch {
	case !a.complete || slices.ContainsFunc(a.possible, func(f *authFile) bool { return !f.intact }):
	case slices.ContainsFunc(a.possible, func(f *authFile) bool { return !f.saysSame(a.possible[0]) }):
		id.certainty = narrowed
	default:
		id.certainty = exact
		id.method = a.possible[0].method
	}
	return id
}

func (a *authFile) saysSame(b *authFile) bool {
	return a.method == b.method && slices.EqualFunc(a.keys, b.keys, cluster.SSHKey.Equal)
}

// agreesWithJournal reports whether the content of a file is consistent with the login's entry in
// the journal. Without an entry, every file is.
func (l *login) agreesWithJournal(f *authFile) bool {
	if l.logged == nil {
		return true
	}
	method, _, _ := strings.Cut(l.logged.Method, "/") // only the journal names the submethod
	if !f.intact || !strings.HasPrefix(f.method, method) {
		return false
	}
	return l.logged.Key == "" || (len(f.keys) > 0 && sshkeys.Fingerprint(f.keys[len(f.keys)-1]) == l.logged.Key)
}

func listFingerprints(keys []cluster.SSHKey) (list []string) {
	for _, k := range keys {
		list = union(list, []string{sshkeys.Fingerprint(k)})
	}
	return list
}

// isIdentified reports whether it is known how the login was authenticated.
func (l *login) isIdentified() bool { return l.id.certainty == exact && !l.guessed }

// listCertainKeys returns the keys that the login has, or that its own session claims.
func (l *login) listCertainKeys() []string {
	keys := listFingerprints(l.auth.keys)
	if l.logged != nil && l.logged.Key != "" {
		keys = union(keys, []string{l.logged.Key})
	}
	if l.isIdentified() {
		keys = union(keys, l.id.keys)
	}
	return keys
}
