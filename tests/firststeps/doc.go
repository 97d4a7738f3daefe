// Package firststeps does what the tutorials tell a newcomer, word by word and on a terminal:
// docs/getting-started.rst and docs/shared-account.rst on clean machines with the package, and
// docs/try.rst and the README's transcript on devcluster.
package firststeps
