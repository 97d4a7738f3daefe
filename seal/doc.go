// Package seal encrypts and authenticates ("seals") secrets and replicated state on disk. To "open"
// sealed data is to verify and decrypt it.
//
// A Keyring holds this node's data keys, which encrypt the data. Its methods Seal and Open convert
// between plaintext and a self-describing record. NewStreamWriter and NewStreamReader do the same for
// content of any length, and SealFile and OpenFile for small files. The formats are specified in
// seal/README.rst.
//
// # Guarantees
//
// If a record opens successfully, it was sealed by this incarnation of this node in this cluster, with
// the same purpose and index. Opening fails for a record that was modified, moved, truncated, swapped
// with another or sealed by another node, and for an unknown format. Freshness is not guaranteed: an
// older record with the same purpose and index also opens.
//
// A keyring is created once and never replaced by a new one. By default its file holds the data keys in
// plaintext. Sealing then protects against tampering and against the theft of any other file, but not
// against the theft of the whole disk. Relock "locks" the keyring by encrypting the data keys with a
// LockKey, which must not be stored on the same disk.
//
// No type in this package reveals key material when it is formatted by package fmt.
//
// # Concurrency
//
// A Keyring is safe for concurrent use, but a stream is not. Only one goroutine at a time may write a
// given file with SealFile.
//
// Sources: XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha), ChaCha20-Poly1305 (RFC 8439), HKDF (RFC 5869),
// STREAM (Hoang, Reyhanitabar, Rogaway, Vizár: Online Authenticated-Encryption and its Nonce-Reuse
// Misuse-Resistance, 2015).
package seal

import (
	"errors"

	"rolekey/cluster"
)

// Errors returned when sealed data cannot be decrypted or a keyring cannot be loaded.
var (
	ErrUnknownFormat  = errors.New("unknown format, as of a newer release of Rolekey: " + cluster.NewerDataAdvice)
	ErrWrongKey       = errors.New("sealed with a key that is not in this keyring")
	ErrTruncated      = errors.New("the end is missing")
	ErrTampered       = errors.New("damaged, tampered with, or copied from another place")
	ErrTooLarge       = errors.New("too large")
	ErrKeyringMissing = errors.New("keyring is missing")
	ErrKeyringDamaged = errors.New("keyring is damaged")
	ErrKeyringForeign = errors.New("keyring belongs to another cluster, node or incarnation")
	ErrLocked         = errors.New("keyring is locked")
	ErrWrongLockKey   = errors.New("this lock key does not open the keyring")
)
