// Package pki makes and checks the cluster's certificates, join tokens
// and proofs of possession. Formats are specified in pki/README.rst.
//
// It guarantees:
//   - a certificate says only what its issuer wrote; of a certificate request
//     the public key alone is used (RFC 2986, RFC 5280);
//   - a certificate is valid for one kind of use, and Identify and VerifyChain
//     refuse it for every other;
//   - a join token with a typing error is refused, and no error or
//     formatted value contains a secret part of it;
//   - every signature covers the purpose that it is for (RFC 8032, RFC 8446 §7.5),
//     so none can be used for another one;
//   - a certificate and its key on disk fit each other after a crash at any
//     moment.
//
// A certificate alone gives no access. Package rpc decides who may do what, by the
// pins in the candidate map and the roster.
//
// Everything but Files is pure and safe for concurrent use, except that a
// Table must have one owner. The methods of one Files must not run at the same
// time; the daemon that owns the pair serialises them.
package pki
