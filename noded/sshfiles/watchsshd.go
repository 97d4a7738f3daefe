package sshfiles

import "context"

// WatchSSHD calls again whenever Authorize has to complete a change of sshd's configuration,
// until ctx ends.
func (f *Files) WatchSSHD(ctx context.Context, again func()) error {
	return f.cfg.Command.Watch(ctx, again)
}
