package candmap

import (
	"slices"

	"rolekey/cluster"
)

// ReadStoredMaps reads maps from the FileStore in dir. It returns up to limit of the newest maps of the
// stored history, oldest first, followed by the current map. It skips maps that cannot be read. It
// writes nothing, so a Keeper may use the directory at the same time.
func ReadStoredMaps(dir string, limit int) (maps []*Map) {
	s := &FileStore{dir: dir}
	saved, _ := s.Load() // on error, saved is empty and no maps are returned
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

	// A power failure can leave the file "roster/index" empty. In that case, take the roster's hash
	// from the current map.
	if saved.Roster.IsZero() {
		for _, m := range ReadStoredMaps(dir, 0) {
			saved.Roster = m.Roster
		}
	}
	return AssembleRoster(saved.Roster, func(d cluster.Digest) []byte {
		// On error doc is nil, which AssembleRoster reports as a missing document.
		doc, _ := s.Doc(d)
		return doc
	})
}
