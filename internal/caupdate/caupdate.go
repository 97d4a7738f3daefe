// Package caupdate words the shell commands that give a workstation the cluster's present CA
// certificate. The job that renews the CA, restore and the workstation's error print the same ones.
//
// The commands replace the former certificate. A CA is renewed because its key may be known, so
// neither a signature by it nor a place beside the next one may keep it trusted. So they take only
// the first certificate of a node's file, which also has the former CAs that absent nodes need.
package caupdate

import (
	"fmt"
	"path/filepath"

	"rolekey/internal/paths"
	"rolekey/internal/safetext"
)

// Source returns the file that has the CA certificate on every node.
func Source() string { return filepath.Join(paths.Layout{}.NodeDir(), "ca.pem") }

// FormatFetch returns a command that prints the CA certificate of a node.
func FormatFetch(account, node string) string {
	read := " cat "
	if account != "root" {
		read = " sudo -n cat "
	}
	return "ssh " + quoteWord(account+"@"+node) + read + Source()
}

// SharedAccountNote accompanies the command for root where the node's account is not known.
const SharedAccountNote = "with a shared account, use ssh ACCOUNT@NODE sudo cat"

// FormatCertUpdate returns the commands for a file with a person's certificate and the CA certificate.
// fetch is a command that prints the latter. If it fails, the file stays as it is.
func FormatCertUpdate(file, fetch string) string {
	return fmt.Sprintf("openssl x509 -in %[1]s >%[2]s && %[3]s | openssl x509 >>%[2]s && mv %[2]s %[1]s", quoteWord(file), quoteWord(file+".new"), fetch)
}

// FormatCAUpdate is FormatCertUpdate for a file with only the CA certificate.
func FormatCAUpdate(file, fetch string) string {
	return fmt.Sprintf("%[3]s | openssl x509 >%[2]s && mv %[2]s %[1]s", quoteWord(file), quoteWord(file+".new"), fetch)
}

func quoteWord(s string) string {
	return safetext.QuoteUnlessPlain(s, "_./@:-")
}
