package candmap

import (
	"slices"

	"rolekey/cluster"
)

// ReadStoredMaps returns the current map in the folder of a FileStore, after at most limit of the
// newest maps of its chain, oldest first. It leaves out what cannot be read. It changes nothing,
// so a Keeper may use the folder meanwhile.
func ReadStoredMaps(dir string, limit int) (maps []*Map) {
	s := &FileStore{dir: dir}
	saved, _ := s.Load() // after an error it is empty
	add := func(env Envelope, hash cluster.Digest) {
		if m, err := env.decodeMap(); err == nil && env.Hash() == hash {
			maps = append(maps, m)
		}
	}
	slices.SortFunc(saved.Links, func(a, b Link) int { return a.At.Compare(b.At) })
	for _, l := range saved.Links[max(0, len(saved.Links)-limit):] {
		if env, err := s.Link(l); err == nil {
			add(env, l.Hash)
		}
	}
	if env, err := ParseEnvelope(saved.Current); err == nil {
		add(env, env.Hash())
	}
	return maps
}

// ReadStoredRoster returns the roster that a FileStore in dir has saved last. It changes nothing.
// It can fail while a Keeper replaces the roster.
func ReadStoredRoster(dir string) (*Roster, error) {
	s := &FileStore{dir: dir}
	saved, err := s.Load()
	if err != nil {
		return nil, err
	}

	// A power failure can leave the index empty. The current map names its roster, too.
	if saved.Roster.IsZero() {
		for _, m := range ReadStoredMaps(dir, 0) {
			saved.Roster = m.Roster
		}
	}
	return AssembleRoster(saved.Roster, func(d cluster.Digest) []byte {
		doc, _ := s.Doc(d) // AssembleRoster reports a missing document
		return doc
	})
}
