// Package units reloads or restarts systemd units after their files have changed.
//
// The files come from grants. A grant gives a node the certificates or secrets for a service, and may
// specify a unit to reload or restart. A grant's files fall into parts: root certificates, certificate,
// revocation list (CRL) and value.
//
// A Reloader records on disk which changes each unit has not loaded yet. A unit is considered to have
// loaded a change if a reload or a start began after the change, or if the unit is stopped. Events are
// ordered by CLOCK_MONOTONIC within one boot, so the wall clock does not matter.
//
// A reload does not prove that the program uses the new files. So the Reloader reports a change as
// confirmed only if the unit's main process started after the change. After a reload, the Reloader
// merely reports whether the new files were opened.
//
// The Reloader runs "systemctl show", "reload", "reset-failed" and "try-restart", and no other command, so
// it never starts or stops a unit. A restart needs a permit from the master, which lets one node at a time
// restart a service. A unit is restarted without a permit only if no master answers and the certificate
// that the unit has loaded is about to expire.
//
// Announce a change before making it, so that even a crash cannot lose the reload:
//
//	release, err := r.Hold("nginx.service") // recorded on disk
//	changed := write the files
//	release(changed)                        // Run reloads the unit
//
// After a crash between these calls, the unit is reloaded even if no file was changed. Use
// [Reloader.Need] for changes that are already complete. TrackGrants and AnnounceChanges give the same
// protection for restarts.
//
// All methods may be called concurrently. Each unit is handled independently, so one that hangs delays
// no other.
package units
