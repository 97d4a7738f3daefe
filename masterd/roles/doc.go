// Package roles plans changes to the roles of nodes and to the access of administrators. It turns the
// replicated state and a request into a plan, such as a list of steps. From raft's configuration, it
// also determines the next step towards the desired set of voters.
//
// The package is pure: it uses no I/O, no clock and no random numbers, so every master makes the same
// plan from the same input. It refuses the same requests as Ganeti, with Ganeti's messages and error
// classes (lib/cmdlib/node.py). Comments point out deliberate differences from Ganeti. In every plan, a
// revocation comes first and never waits for a promotion.
//
// The package uses these terms:
//   - A table is one person's entry in the team file, the TOML file that lists all administrators.
//     A record is that person's entry in the replicated state.
//   - A scope is the set of nodes to which a person's root access is limited.
//   - Isolation prepares a node for access by such a person: the node is barred from becoming a
//     master candidate, and confirms that it holds none of a candidate's keys and data.
//   - The scope mark records that such a person has had access to a node. It keeps the node from
//     becoming a master candidate.
//   - A hold keeps "rolekey ganeti sync" from promoting a node that was demoted in Rolekey. A
//     maintenance hold is caused only by draining the node or setting it offline.
//
// Everything in this package may be used concurrently.
package roles
