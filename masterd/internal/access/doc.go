// Package access decides where a revoked credential may still work, and whether Rolekey may say
// "Remaining access: none". A revocation counts as incomplete on a node until there is evidence
// that it is complete.
//
// The package reads no clock and does no I/O. Package masterd/leader asks the nodes and keeps their
// answers. README.rst has the rules for single reasons, and the limits.
//
// # Inputs and outputs
//
// An [Input] has the replicated state, which records what was revoked and by which map, and what
// the present master has heard from each [Node]. From it,
//
//   - [ListRemaining] computes the list of remaining access;
//   - [DescribeSearch], for people, and [ProveLoss], for a node, compute the summary;
//   - [ListQuestions] says what the master has yet to ask the nodes;
//   - [PlanConfirmation] says which results it must store for its successor.
//
// Each check yields exposures: one way in which one credential may still work. Exposures with the
// same holder, node, reason and kind of credential are merged into one entry of the list.
//
// # Evidence
//
// An acknowledgement shows which map a node enforces. That suffices for a candidate's certificate.
// It does not for an SSH key, which may also be in a line that Rolekey did not write, or have opened
// a connection. An acknowledgement stops counting if the node could not save the map and is silent.
//
// A [Report] shows those lines, connections and processes, and what sshd answered when noded offered
// it the key. That a report lacks a key is evidence only if the report is complete, and the node had
// enforced the revocation before the master asked.
//
// A [state.Clearance] is the stored result of both: the revocations that a node has completed. It
// keeps them off the list when the node fails or the master changes. It does not hide what a later
// report finds, nor hold for a node that has gone back to a map before the revocation.
//
// A [remaining.Sighting] is the stored opposite: access that a report has shown. It keeps its entry
// on the list until the same check has run again, also if the machine is removed.
//
// Time is weaker evidence. An expiry counts only with the margin for the node's clock, and does not
// end the connections that an SSH key has opened. A dismissal is root's judgement in place of
// evidence: it takes an entry that is not open, or a cause such as a session, off the list.
//
// All evidence about a node comes from that node, so root there can hide access to it. The master
// bounds each report; if that drops a line, a session or a result of the search, "none" is ruled out.
//
// # Unknown and not checked
//
// Missing evidence takes two forms. If a node enforces the revocation of a person's key, but the
// report that would complete it is missing or incomplete, the key has an entry with the reason
// [remaining.Unknown]. The master asks again, the node's clearance does not cover the key, and the
// removal exits with 3. A node's key has such an entry, too, unless only the logins are incomplete.
//
// A gap is a check that gave no answer, such as an sshd that did not reply or a home directory that
// could not be read. It yields the notice "not checked". A notice is no entry: it changes no exit
// status and prevents no clearance. But it turns "none" into "none found; not checked: ...".
//
// A missing report is also a gap, even on a node with a clearance. The summary of a node's loss
// counts it only as a gap; see [Proof.IsHeld].
//
// # What "none" requires
//
// An empty list is not enough. A summary says a bare "none" only if all of this holds:
//
//  1. The list has no entry of the holder, of any severity.
//  2. Every node that must refuse the SSH keys of the holder's last revocation has sent a complete
//     report since it enforced that revocation. For a person, the node must also have answered the
//     last request. For a node's loss, the report must not be older than [Loss.Surveyed].
//  3. No check in these reports is without an answer.
//  4. The list has no copied machine, and no restore or recovery that awaits review.
//  5. If the holder is a node, it knows no shared SSH key, CA key or secret that is still in use,
//     and the master knows root's own keys on that machine ([RootKeys]).
//
// # Order of reading
//
//  1. access.go and report.go: the inputs. ListRemaining calls every source of entries.
//  2. assessment.go and member.go: which revocations a node has yet to complete.
//  3. unconfirmed.go: what follows from missing evidence. keyfiles.go, connections.go, leftovers.go
//     and search.go: what follows from a report. sightings.go and unanswered.go: what outlasts it.
//     keylines.go: what other answers show. machinekeys.go: the search for the machines' own keys.
//  4. exposure.go, entries.go and causes.go: entries, their IDs, and dismissals.
//  5. gaps.go, summary.go and proof.go: the summary.
//  6. questions.go and clearance.go: what the master does next.
package access
