// Package units reloads or restarts systemd units after their files changed.
//
// A Reloader remembers on disk which changes each unit has not loaded. A unit has loaded a change
// if a reload or a start began after it, or if the unit is stopped. The order is that of
// CLOCK_MONOTONIC within one boot, so the wall clock does not matter. Only a main process that
// started after a change confirms it. After a reload it reports whether the new files were opened.
//
// It runs "systemctl show", "reload", "reset-failed" and "try-restart", and no other command. So it
// never starts or stops a unit. It restarts a unit with a turn from the master, or if no master answers and the
// certificate that the unit has loaded is about to expire.
//
// To miss no change, also not by a crash, announce it first:
//
//	release, err := r.Hold("nginx.service") // on disk
//	changed := write the files
//	release(changed)                        // Run reloads the unit
//
// After a crash in between, the unit is reloaded, even if no file was changed. Need is for
// changes that are complete. TrackGrants and AnnounceChanges do the same for restarts.
//
// All methods may be called concurrently. Each unit is handled by itself, so one that hangs
// delays no other.
package units
