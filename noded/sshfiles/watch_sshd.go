package sshfiles

import "context"

// WatchSSHD runs until ctx is done. It invokes its callback whenever Authorize must be run to complete
// a change of sshd's configuration.
func (f *Files) WatchSSHD(ctx context.Context, again func()) error {
	return f.cfg.Command.Watch(ctx, again)
}
