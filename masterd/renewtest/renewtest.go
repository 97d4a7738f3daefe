// Package renewtest gives tests outside masterd the master's rules for renewing certificates.
package renewtest

import "rolekey/masterd/jobs"

// RenewLimit is [jobs.RenewLimit].
const RenewLimit = jobs.RenewLimit

// CertsDue is [jobs.CertsDue].
var CertsDue = jobs.CertsDue
