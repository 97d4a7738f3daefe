package e2e

// undo runs a script on the master when the test ends, also after a failure, so that the next
// test finds the cluster as this one did. Its commands fail if the test has done their work.
func (w *world) undo(script string) {
	w.T.Cleanup(func() {
		if _, err := w.tryAdmin("sh", "-c", script); err != nil {
			w.T.Errorf("%s: %v", script, err)
		}
	})
}
