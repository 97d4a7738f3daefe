// Package sshcommand has this machine's sshd ask noded for the cluster's keys, instead of
// reading them from authorized_keys.
//
// With ssh_authorize=command sshd runs "noded authorized-keys" at each login to the account,
// and authorized_keys holds no key of the cluster. A drop-in of sshd_config says so. Whether
// the running sshd follows it is tested: noded offers sshd a key that nobody has, and
// watches whether sshd asks about it. The keys leave authorized_keys only after that test,
// and they are back in it before sshd is told not to ask. So at each moment the keys of the
// current map open the node, and no others do.
//
// The test runs in the background, so that a slow or failing one delays no map.
//
// A note beside the node's identity marks a change of the drop-in that sshd may not have
// read yet. If noded ends in between, its next run completes the change.
package sshcommand
