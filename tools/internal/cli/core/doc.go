// Package core is what all commands share: the connection to the cluster, input, printing, errors
// with their exit codes, checks of arguments, and confirmation. It imports none of the packages
// beside it. An App is one run of a command, and must not be used concurrently.
package core
