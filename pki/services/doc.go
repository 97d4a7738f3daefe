// Package services creates the certificates that nodes get for their services, and the certificate
// revocation lists (CRLs) that go with them. Programs such as nginx, PostgreSQL, Java and OpenSSL read
// them.
//
// A CA for services, also called an authority, has one or more roots. A root is a self-signed
// certificate that signs end-entity certificates directly, without intermediates. Every root has a
// distinct subject, because OpenSSL looks up a CRL by the name of its issuer.
//
// All signatures are deterministic: the same content signed by the same root yields the same bytes. A
// change of master therefore does not change the files on the nodes.
//
// All functions may be used concurrently.
package services
