// Package apiclient connects commands to the cluster: to RAPI, on masterd's socket or over
// the network, and to the local sockets of both daemons. It retries what may succeed later,
// never repeats a change that may have been executed, and explains why a daemon does not
// answer. It prints nothing.
package apiclient
