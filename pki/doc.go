// Package pki creates and verifies the cluster's certificates, join tokens and proofs of key
// possession. The formats are specified in pki/README.rst.
//
// A join is the exchange in which a new node uses its join token. A [Record] is what the cluster stores
// about that token. A pin is the SHA-256 hash by which the cluster recognizes a particular public key or
// certificate.
//
// The package guarantees that:
//   - the issuer decides the contents of a certificate, and takes only the public
//     key from a certificate request (RFC 2986, RFC 5280);
//   - a certificate is valid for one kind of use, and Identify and VerifyChain
//     reject it for any other;
//   - a mistyped join token is rejected, and no error or formatted value contains
//     a secret part of a token;
//   - the data under every signature includes its purpose (RFC 8032, RFC 8446 §7.5),
//     so a signature cannot be reused for another purpose;
//   - a certificate and its key on disk still match after a crash at any moment.
//
// A certificate alone gives no access. Package rpc authorizes callers by looking up their pins in the
// candidate map and the roster.
//
// Everything except Files is pure and safe for concurrent use, but a Table must have a single owner.
// The methods of one Files value must not run concurrently; the daemon that owns the files serializes
// the calls.
package pki
