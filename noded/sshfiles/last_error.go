package sshfiles

// LastError returns the error of the last call of Authorize.
func (f *Files) LastError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys.problem
}
