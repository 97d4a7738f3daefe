// Package systems is the top of the tests that only `make test-systems` runs: Rolekey on older and
// upgraded systems, with other releases of OpenSSH, and on a real kernel. They are too slow for CI.
package systems
