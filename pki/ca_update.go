package pki

import (
	"fmt"
	"path/filepath"

	"rolekey/internal/paths"
	"rolekey/internal/safetext"
)

// This file builds the shell commands that install the cluster's current CA certificate on a
// workstation. The job that renews the CA, the restore command and the error message on a workstation
// all print these same commands.
//
// The commands replace the previous certificate. A CA is renewed because its key may have leaked, so
// the old CA must not be trusted to sign the new one, or stay in the file beside it. The commands
// therefore take only the first certificate from a node's CA file, which also contains the previous CAs
// that absent nodes still need.

// FindCASource returns the path at which every node stores the CA certificate.
func FindCASource() string { return filepath.Join(paths.Layout{}.NodeDir(), "ca.pem") }

// FormatCAFetch returns a shell command that logs in to node as account and prints the node's CA file.
func FormatCAFetch(account, node string) string {
	read := " cat "
	if account != "root" {
		read = " sudo -n cat "
	}
	return "ssh " + quoteWord(account+"@"+node) + read + FindCASource()
}

// SharedAccountNote is a hint to print beside a fetch command that logs in as root, if it is unknown
// whether the node uses a shared account instead.
const SharedAccountNote = "with a shared account, use ssh ACCOUNT@NODE sudo cat"

// FormatCertUpdate returns a shell command that updates a person's certificate file. The file holds the
// person's certificate followed by the CA certificate, and only the CA certificate is replaced. The
// parameter fetch is a command that prints the new CA certificate. If that command fails, the file
// is left unchanged.
func FormatCertUpdate(file, fetch string) string {
	return fmt.Sprintf("openssl x509 -in %[1]s >%[2]s && %[3]s | openssl x509 >>%[2]s && mv %[2]s %[1]s", quoteWord(file), quoteWord(file+".new"), fetch)
}

// FormatCAUpdate is like FormatCertUpdate, for a file that contains only the CA certificate.
func FormatCAUpdate(file, fetch string) string {
	return fmt.Sprintf("%[3]s | openssl x509 >%[2]s && mv %[2]s %[1]s", quoteWord(file), quoteWord(file+".new"), fetch)
}

func quoteWord(s string) string {
	return safetext.QuoteUnlessPlain(s, "_./@:-")
}
