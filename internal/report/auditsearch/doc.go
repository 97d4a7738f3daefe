// Package auditsearch answers questions from a machine's audit logs, including the rotated and
// compressed files, and merges the answers of several machines.
//
// [Search] and [ListAccess] run on the machine that has the logs. They run as root, but masterd's log
// belongs to another user, so they trust neither the type nor the content of a file. They skip files that are
// far from the period; estimateSpans states the rule and its limit.
//
// [Merger] and [CleanAccess] run on the master, and do not trust the nodes' answers.
//
// A period counts as recorded only where there is evidence that it was. A "gap" is a period without such
// evidence, and the reason. This package alone decides what an answer lacks, in three steps:
//
//  1. continuity.go finds the gaps of one log, from the lines about starts, stops, rotations and the like.
//  2. changes.go joins the ranges of raft entries that the candidates have logged, and finds the ranges between.
//  3. [Scope] adds what only the master knows, such as removed machines. It drops the gaps that do not concern
//     the question, and turns the others into findings.
package auditsearch
