// Package access determines where a revoked credential may still work, and whether Rolekey may report
// "Remaining access: none". A revocation is treated as incomplete on a node until there is evidence
// that it is complete.
//
// The package reads no clock and does no I/O. Package masterd/leader queries the nodes and keeps their
// replies. README.rst has the rules for each reason why access may remain, and the limits.
//
// # Inputs and outputs
//
// An [Input] consists of the replicated state, which records what was revoked and by which map, and the
// replies that the current master has received from each [Node]. From an Input,
//
//   - [ListRemaining] computes the list of remaining access;
//   - [DescribeSearch] computes the summary of a revocation for people, and [ProveLoss] for a node;
//   - [ListQuestions] returns what the master still has to request from the nodes;
//   - [PlanConfirmation] returns the results that the master must store for its successor.
//
// Each check produces access paths. An access path is one way in which one revoked credential may still work.
// Access paths with the same holder (the credential's owner), node, reason and kind of credential are
// merged into one entry of the list.
//
// # Evidence
//
// A node's acknowledgement shows which map the node enforces. That is enough evidence for a candidate's
// certificate. It is not enough for an SSH key, which may also be in an authorized_keys line that
// Rolekey did not write, or be in use by an open connection. An acknowledgement ceases to be evidence
// if the node could not save the map and has stopped responding.
//
// A [Report] lists a node's authorized_keys lines, connections and processes. It also has the results
// of offers: tests in which noded presents a revoked public key to the local sshd.
//
// The absence of a key from a report is evidence only if the report is complete, and the node had
// enforced the revocation before the master requested the report.
//
// A completion record ([state.CompletedRevocations]) is the stored result of acknowledgements and
// reports: it says which revocations a node has completed. It keeps these revocations off the list when
// the node fails or the master changes. It does not hide what a later report finds, and it does not apply
// to a node that has gone back to a map from before the revocation.
//
// A [remaining.ReportedAccess] is the opposite: a stored record of access that a report has shown. That
// access stays on the list until the same check has run again, even if the machine is removed.
//
// The passing of time is weaker evidence. A key is treated as expired only after a margin for the
// node's clock, and expiry does not close the connections that an SSH key has opened. A dismissal
// substitutes the administrator's judgement for evidence. It hides an entry whose severity is not Open,
// or everything that stems from one cause, such as a session (see causes.go).
//
// All evidence about a node comes from that node, so root on the node can hide access there. The master
// limits the size of each report. If the limit cuts off a line, a session or a search result, the
// summary cannot be "none".
//
// # Unknown and not checked
//
// Missing evidence takes two forms. The first is an entry with the reason [remaining.Unknown]. A person's
// key gets such an entry if a node enforces the revocation, but the node's report is missing or
// incomplete. The master then requests another report, the node's completion record does not cover the
// key, and the command that removes the person exits with 3. A node's key gets such an entry if the
// report is missing or its list of key files is incomplete, but not for an incomplete list of logins.
//
// The second form is a gap: a check that produced no result, for example because an sshd did not reply
// or a home directory could not be read. A gap yields the notice "not checked". Unlike an entry, a
// notice changes no exit status and does not hold back a completion record. But it turns "none" into "none
// found; not checked: ...".
//
// A missing report is also a gap, even on a node with a completion record. The summary for a node that
// has lost its role treats a missing report only as a gap; see [Proof.IsHeld].
//
// # What "none" requires
//
// An empty list is not enough. A summary is an unqualified "none" only if all of the following hold:
//
//  1. The list has no entry for the holder, of any severity, and no dismissed entry of the holder is
//     still reported (see dismissed.go).
//  2. Every node that must refuse the SSH keys of the holder's last revocation has sent a complete
//     report since it enforced that revocation. If the holder is a person, the node must also have
//     answered the last request. If the holder is a node, the report must not be older than
//     [Loss.Scanned].
//  3. Every check in these reports has produced a result.
//  4. The list contains no cloned machine, and no restore or recovery that awaits review.
//  5. If the holder is a node, it knows no shared SSH key, CA key or secret that is still in use,
//     and the master has recorded that node's machine keys: the root account's own SSH keys,
//     such as /root/.ssh/id_ed25519 ([RootKeys]).
//
// # Order of reading
//
//  1. access.go and report.go: the inputs. ListRemaining calls every source of entries.
//  2. assessment.go and member.go: which revocations a node has yet to complete.
//  3. unconfirmed.go: entries for missing evidence. key_files.go, connections.go, leftovers.go and
//     search.go: entries for what a report shows. reported_access.go and unanswered.go: what is kept
//     from earlier reports. key_lines.go: key files as seen in replies other than reports.
//     machine_owners.go, machine_keys.go and machine_people.go: the search for machine keys.
//  4. access_path.go, entries.go, causes.go, standing.go and dismissed.go: entries, their IDs, and
//     dismissals.
//  5. gaps.go, summary.go and proof.go: the summary.
//  6. questions.go and completion.go: what the master does next.
//  7. use_periods.go, use_dating.go, use_judging.go and uses.go: logins with keys that were revoked.
package access
