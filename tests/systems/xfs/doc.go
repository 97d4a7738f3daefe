// Package xfs tests a cluster after real power cuts. Its nodes keep their files in a loop image with
// XFS, which the test shuts down so that all unsynced data is lost. `make test-systems` runs it.
package xfs
