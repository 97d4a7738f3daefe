package noded

// findUnmanagedComment returns the comment of the unmanaged key with the given fingerprint, or "". It does not
// wait for the disk.
func (m *member) findUnmanagedComment(fingerprint string) string { return "" }
