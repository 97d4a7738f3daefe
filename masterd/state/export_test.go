package state

// CheckConsistency checks a state without deriving its map, which would repeat some of the checks.
func CheckConsistency(s *State) error { return s.check() }
