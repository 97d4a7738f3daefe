package candmap

import (
	"time"

	"rolekey/cluster"
)

// Store keeps the data of a Keeper across restarts. Its methods may be called concurrently.
//
// In a Store on disk, a method that saves returns only when the data would survive a power failure. The
// exceptions are SaveRoster, and SaveLink for a map that did not change the signing authority. They
// need not sync, because their data is verified by its hash and can be fetched again.
type Store interface {
	// Load returns the saved data. A damaged current map is not an error here: its bytes
	// are returned as they are.
	Load() (Saved, error)

	// SaveCurrent replaces the current map.
	SaveCurrent(Envelope) error

	// SaveLink adds a map to the stored history of maps. Link reads such a map, and DropLink removes
	// it.
	SaveLink(Link, Envelope) error
	Link(Link) (Envelope, error)
	DropLink(Link) error

	// SaveLast stores Lease.Last, the timestamp of the newest verified map or beacon, together with
	// Lease.ConfirmedAt.
	SaveLast(last, confirmed time.Time) error

	// SaveRoster stores the given roster documents and the hash of their index, and removes all other
	// roster documents. Doc reads one document by hash, and returns nil for a missing document.
	SaveRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error
	Doc(cluster.Digest) ([]byte, error)

	// SyncRoster is like SaveRoster, but returns only when the roster would survive a power failure.
	SyncRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error

	// SaveEvidence stores two signed documents that contradict each other. kept is false if this pair
	// is already stored, or if the store already holds MaxForks pairs.
	SaveEvidence(held, other Envelope) (kept bool, err error)
}

// Saved is the data that a Store loads at start.
type Saved struct {
	Current []byte         // encoded envelope of the current map; nil if none was ever saved
	Links   []Link         // the stored history of maps, in any order
	Last    time.Time      // timestamp of the newest verified map or beacon; zero if unknown
	Roster  cluster.Digest // hash of the index of the most recently saved roster
	Forks   int            // number of stored pairs of contradicting documents

	// Confirmed is the Lease.ConfirmedAt that was saved together with Last. It is zero if the two times
	// were equal, or if it is unknown.
	Confirmed time.Time
}

// Link identifies one map in the chain, a node's stored history of maps. Maps that changed the signing
// authority are kept for ever, because a node that was offline must verify each of these changes to
// catch up.
type Link struct {
	At        cluster.Version
	Hash      cluster.Digest
	Authority bool // whether this map changed the keys that may sign maps
}
