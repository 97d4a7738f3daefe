// Package logins knows who is logged in to this machine over SSH, and ends the
// sessions of keys that lost their right.
//
// sshd reads authorized_keys only at the login, so a session outlives the key that
// opened it. A login is a connection to the account that any sshd of this machine
// serves, with or without a channel on it, and also before sshd has decided
// whether to let it in. A revocation ends
//
//   - logins by a revoked key, if sshd tells by which key they were: in the journal
//     (journal.go), or by a file (authinfo.go);
//   - logins that began while sshd accepted a revoked key, and one of whose possible files
//     names it (idle.go), but only if sshd does not log to a journal;
//   - logins from the addresses of the key's node, unless sshd tells that they were
//     made with something that it still accepts.
//
// Other logins stay. Report lists them, and says which are unidentified. For those, record.go
// keeps the keys that were revoked meanwhile, so that they end if their key is found later.
//
// # Sweeps
//
// A sweep looks for such logins and ends them. A login may pass sshd's key check
// just before authorized_keys is replaced, and become a session after a sweep. So
// the sweeps go on until authorized_keys refuses the revoked keys and two sweeps in
// a row, some time apart, find nothing. Logins that begin after authorized_keys
// refuses the keys were made with something else, and stay.
//
// Sweeps wait for no write. If authorized_keys cannot be replaced at once, they begin before it is, and
// end each new login of a revoked key. Only those that begin after the replacement count as clean.
//
// # Crashes
//
// If the sweeps fail that a new map waits for, a file records what is left to end.
// It is written before the map is: after a crash the node starts with the new map,
// from which it cannot tell that somebody lost a right.
package logins
