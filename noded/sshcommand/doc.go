// Package sshcommand configures this machine's sshd to ask noded for the cluster's keys, instead of
// reading them from authorized_keys.
//
// With ssh_authorize=command, sshd runs "noded authorized-keys" at each login to the managed account,
// and authorized_keys holds no key of the cluster. noded sets this up in a drop-in, a file that
// sshd_config includes. It then runs a trial to confirm that the running sshd uses the drop-in: it
// offers sshd a throwaway key, and watches whether sshd asks about that key. The cluster's keys are
// removed from authorized_keys only after a successful trial, and they are written back before the
// drop-in is removed. So at each moment the keys of the current map can log in to the node, and no
// others can.
//
// The trial runs in the background, so that a slow or failing trial does not hold up a new map.
//
// A marker file in the node directory records that the drop-in has changed and that sshd may not have
// read it yet. If noded stops in between, its next run completes the change.
//
// The package also manages a second drop-in, which turns on sshd's ExposeAuthInfo.
package sshcommand
