// Package console formats what commands print: tables, Ganeti's indented descriptions, JSON,
// and a status line on terminals. It escapes control characters, because values may come from
// other nodes.
package console
