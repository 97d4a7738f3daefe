// Package runbooks tests the runbooks in docs/runbooks.rst. Each test brings a real
// cluster into the situation for which a runbook is written, and then runs exactly the
// commands on the page, in their order.
//
// A runbook is a section named "Runbook: …". Its commands are in blocks of console text,
// and the prompt tells where to run them: node2# is that node, master# is the current
// master, and admin$ is the administrator's own machine. A comment before a block may say
// what to wait for; see kit.Commands.
//
// Each command on a node has an SSH login of its own, with a key that the cluster manages, so
// a line that locks the administrator out fails the test. The emergency key is used only where
// the page says so.
package runbooks
