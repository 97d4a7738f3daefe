package units

import "rolekey/internal/pending"

// ListPending reports the units that have not loaded their files, without those that only root can
// reload. It does not ask systemd.
func (r *Reloader) ListPending() (list []pending.Work) {
	for _, u := range r.State() {
		if !u.Manual {
			list = append(list, pending.Report(pending.Units, "", u.Unit+": "+u.Problem)...)
		}
	}
	return list
}
