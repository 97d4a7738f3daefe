// Package core provides what all commands share: the connection to the cluster, input, printing, errors
// with their exit codes, checks of arguments, and confirmation prompts. It imports none of its sibling
// packages. An App holds the state of one run of a command, and must not be used concurrently.
package core
