// Package keysearch looks for lost keys where root's key files do not show them. A lost key is a key
// of a person or a node that must no longer open this machine. The package changes nothing.
//
// Removing a key from authorized_keys does not prove that it is useless. sshd may get it from an
// AuthorizedKeysCommand or run with an older configuration, and the key may open another account that
// can become root. So there are two searches:
//
//   - [Offers] offers the public key to every sshd of the machine. SSH lets a client ask whether a key
//     is acceptable before it signs, so this needs no private key and is no login.
//   - [Accounts] reads the key files of other accounts, and finds out which of them can become root.
//
// Both have side effects: sshd logs each connection, and reading a home directory may mount it. So
// both have a budget, and cache their results between reports.
//
// A search that fails must not look like one that found nothing. An sshd that does not answer and an
// account that cannot be read are returned as gaps, of type [unchecked.Check].
package keysearch
