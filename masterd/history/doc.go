// Package history writes the changes of the cluster to masterd's audit log.
//
// [BuildEvents] turns a command into its events. Below feature level state.LevelHistory, and for a command that
// has failed, the master calls it and logs the events. For all other commands, the [Recorder] of each candidate
// does so. The history then outlives any one machine.
//
// # Terminology
//
//   - An entry is a command in the raft log. An epoch has one raft log; a recovery begins the next.
//   - The link (audit.Link) in the last line of an entry names the previous entry that had events. An unbroken
//     chain of links proves that a log lacks no change.
//   - A skip is a range of entries whose events this node has not written. It is logged as audit.ChangesSkipped,
//     and the next link names the skip's last entry.
//   - The position is the last entry that the Recorder has written, has skipped, or has found to have no events.
//   - A checkpoint flushes the audit log, and then saves the position in a file.
//
// README.rst explains why a restart neither repeats nor loses an event.
package history
