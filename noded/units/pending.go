package units

import "rolekey/internal/report/pending"

// ListPending returns the units that have not loaded their current files, as pending work. It leaves
// out units that must be reloaded by hand because systemd is not running. It does not query systemd.
func (r *Reloader) ListPending() (list []pending.Work) {
	for _, u := range r.State() {
		if !u.Manual {
			list = append(list, pending.Report(pending.Units, "", u.Unit+": "+u.Problem)...)
		}
	}
	return list
}
