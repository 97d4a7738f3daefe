// Package auditsearch answers questions from a machine's audit logs, including the rotated and
// compressed files, and merges the answers of several machines.
//
// [Search] and [ListAccess] run on the machine that has the logs. They run as root, but masterd's log
// belongs to another user, so they trust neither the type nor the content of a file. They skip files that are
// far from the period; estimateSpans states the rule and its limit.
//
// [Merger] and [CleanAccess] run on the master, and do not trust the nodes' answers.
//
// A "gap" is a reason why a log may not show everything that happened. Whatever cannot be read becomes a
// gap, and [DescribeGaps] turns gaps into findings.
package auditsearch
