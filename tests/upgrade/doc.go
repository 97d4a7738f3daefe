// Package upgrade checks that everything that was released keeps working. The file releases
// names the commit of each release, and testdata/VERSION lists what that release had.
//
// It also runs clusters of real daemons that are upgraded from each release and rolled back to
// it, and nodes that meet the state of a later release. Each release is built once from the
// history of this repository, below ~/.cache/rolekey. Without the history those tests are skipped.
//
// "After a release" in tests/README.rst says how to add one.
package upgrade
