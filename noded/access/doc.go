// Package access looks for revoked SSH keys that still work although root's key files do not list them.
// The results go into the node's access report. The package changes nothing.
//
// Removing a key from authorized_keys does not prove that it is useless. sshd may get it from an
// AuthorizedKeysCommand or run with an older configuration, and the key may give access to another
// account that can become root (a privileged account). So there are two searches:
//
//   - [Offers] offers the public key to every sshd of the machine. SSH lets a client ask whether a key
//     is acceptable before it signs, so an offer needs no private key and is not a login.
//   - [Accounts] reads the key files of other accounts, and finds out which of them can become root.
//
// Both have side effects: sshd logs each connection, and reading a home directory may mount it. So both
// limit their work, and cache their results between access reports.
//
// A search that fails must not look like one that found nothing. So an sshd that does not answer or an
// account that cannot be read is returned as a gap: a [fault.Unchecked] that says what could not be
// checked, and why.
package access
