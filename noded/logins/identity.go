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
	unidentified certainty = iota // the login may have used any key
	narrowed                      // any key that the login used is among identity.keys
	exact                         // the login used exactly the keys in identity.keys
)

// identity says with which keys or method a login authenticated, and how certain that is.
//
// There are two sources: sshd's entry in the journal, and the file that sshd writes because of
// ExposeAuthInfo. Root in the session can edit the file, so the journal takes precedence. The
// certainty matters in both directions: a wrong key would end a colleague's connection, or leave a
// revoked one open.
type identity struct {
	certainty certainty
	keys      []string // SHA256 fingerprints of the keys that the login used or may have used
	method    string   // last authentication method; set only if certainty is exact
}

// deriveIdentity determines how l authenticated, from its journal entry and the ExposeAuthInfo files.
// The journal takes precedence, but it records only the last method if sshd requires several.
func (l *login) deriveIdentity() identity {
	byFiles := l.auth.deriveIdentity()
	switch {
	case l.logged == nil:
		return byFiles
	case l.auth.own != nil && l.agreesWithJournal(l.auth.own), l.auth.own == nil && byFiles.certainty == exact:
		return byFiles
	case l.logged.Key == "":
		// The entry shows no key, but the client may have used one before the logged method, such as a
		// password.
		return identity{keys: byFiles.keys}
	}

	keys := []string{l.logged.Key}
	if l.auth.own == nil {
		keys = union(keys, byFiles.keys)
	}

	if l.severalMethods && byFiles.certainty == unidentified {
		// The client may have used another key before the one that was logged.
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
	case slices.ContainsFunc(a.possible, func(f *authFile) bool { return !f.hasSameContent(a.possible[0]) }):
		id.certainty = narrowed
	default:
		id.certainty = exact
		id.method = a.possible[0].method
	}
	return id
}

func (a *authFile) hasSameContent(b *authFile) bool {
	return a.method == b.method && slices.EqualFunc(a.keys, b.keys, cluster.SSHKey.Equal)
}

// agreesWithJournal reports whether the auth file f is consistent with the login's journal entry. It
// returns true if the login has no entry.
func (l *login) agreesWithJournal(f *authFile) bool {
	if l.logged == nil {
		return true
	}
	// Strip the submethod, as in "keyboard-interactive/pam", which only the journal records.
	method, _, _ := strings.Cut(l.logged.Method, "/")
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

// listCertainKeys returns the fingerprints of the keys that l is known to have used. They include the
// keys in any auth file that a program of the login refers to in SSH_USER_AUTH.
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
