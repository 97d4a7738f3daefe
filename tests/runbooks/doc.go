// Package runbooks tests the runbooks in docs/runbooks.rst. Each test brings a real
// cluster into the situation for which a runbook is written, and then runs exactly the
// commands on the page, in their order.
//
// A runbook is a section named "Runbook: …". Its commands are in blocks of console text,
// and the prompt tells where to run them: node2# is that node, master# is the current
// master, and admin$ is the administrator's own machine, which can log in to every node
// with its own key. A comment before a block may say what to wait for; see kit.Commands.
package runbooks
