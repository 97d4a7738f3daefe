// Package upgrade checks what Rolekey promises about earlier releases. The file releases names the
// commit of each release, and testdata/VERSION has what that release offered and stored.
//
// It also runs clusters of real daemons: mixed with the previous release and rolled back to it,
// upgraded from each release while all daemons are stopped, and with the state of a later release.
// Each release is built once from the history of this repository, below ~/.cache/rolekey. Without the
// history those tests are skipped.
//
// "After a release" in tests/README.rst says how to add one.
package upgrade
