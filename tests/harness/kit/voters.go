package kit

// Voters counts the candidates that vote.
func (m *Map) Voters() (n int) {
	for _, c := range m.Candidates {
		if c.Voter {
			n++
		}
	}
	return n
}
