// Package stored tests that everything new in the replicated data belongs to an unreleased feature
// level. A candidate that runs an older release stops at the first command or snapshot with a member
// that it does not know.
//
// The files testdata/level-N list what each level adds; level-12 covers the levels 1 to 12. The tests
// compare these lists with the source code. They cover:
//
//   - the settings, with their feature levels, their words and the range of their stored values;
//   - the raft commands, and all JSON members of the commands and the snapshot, including the findings
//     and the remaining access of jobs;
//   - the members of the map, the roster, the beacon and a node's statement of its host keys;
//   - what a job stores as raw JSON: the requests and options of its operations, and its checkpoint
//     with the notes and the names of the steps. An older release ignores unknown members there, so it
//     would not stop, but it would do only a part of the job.
//
// They cannot see:
//
//   - whether the code leaves a listed member out below its level, which needs a test of its own;
//   - new values of an existing member, other than settings and steps, and the syntax of text and bytes;
//   - changes in how a command is applied;
//   - the results of operations, data that a job stores without a checkpoint, and the keys of a
//     request's ndparams. Replicas store these without decoding them strictly;
//   - formats that do not depend on the feature level: RPC messages, local files and a backup's header.
package stored
