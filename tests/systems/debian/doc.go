// Package debian tests a node whose system is upgraded from Debian 12 to 13, and what a unit that
// keeps noded from writing does there. `make test-systems` runs it, and also runs the tests of
// tests/firststeps and tests/packages on Debian 11.
package debian
