// Package console is the connection between a program and its user, which all programs share: the
// root command, the standard streams, questions, exit codes, and the formats of tables, Ganeti's indented
// descriptions, JSON and a status line. It escapes control characters, because values may come from other
// nodes.
package console
