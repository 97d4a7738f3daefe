// Package logins tracks who is logged in to this machine over SSH, and ends the sessions of revoked
// keys.
//
// sshd reads authorized_keys only during authentication, so a session outlives the key that opened it.
// In this package, a login is a connection to the managed account (normally root) through any sshd on
// this machine. This includes connections without an open channel, and those that sshd has not
// authenticated yet. A login is identified once its keys or its authentication method are known. This
// information comes from the journal, or from the auth file that sshd writes for each login if
// ExposeAuthInfo is set. A revocation ends
//
//   - logins made with a revoked key, if the journal (journal.go) or an auth file (auth_info.go)
//     reveals the key;
//   - logins that began while sshd accepted a revoked key, if an auth file that may be theirs
//     contains that key (idle.go), but only if sshd does not log to a journal;
//   - logins from the addresses of the key's node, unless they are known to have used a
//     credential that sshd still accepts.
//
// Other logins stay open. Report lists them, and shows which are unidentified. For each unidentified
// login, record.go stores the keys that were revoked while the login was open (its possible keys). The login
// is ended if it later turns out to have used one of these keys.
//
// Package loginreader delivers the journal's entries, and also gives each login to the audit log and to the
// master's queue; reader.go connects it with this package.
//
// # Cleanup passes
//
// A cleanup pass takes a snapshot of the logins and ends the revoked ones. A login may pass sshd's key
// check just before authorized_keys is replaced, and become a session only after a pass. So the passes
// repeat until sshd refuses the revoked keys and two consecutive passes, some time apart, find nothing.
// Logins that begin after sshd refuses the keys must have used another credential, and stay open.
//
// Cleanup passes do not wait for authorized_keys to be written. If the file cannot be replaced at once, they
// start anyway, and end each new login with a revoked key. Only passes that begin after the replacement
// count toward the two that must find nothing.
//
// # Crashes
//
// A node makes cleanup passes before it acknowledges a new map. If these passes fail, the node saves the
// pending revocation to a file before storing the map. After a crash, the node starts with the new map,
// and that map alone does not show who has lost access.
package logins
