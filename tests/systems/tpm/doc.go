// Package tpm tests the package's unlocking with a TPM, on Debian 12 and 13 under qemu with swtpm.
// It skips unless ROLEKEY_SUITE is systems.
package tpm
