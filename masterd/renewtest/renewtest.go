// Package renewtest gives tests outside masterd the master's rules for renewing certificates.
package renewtest

import "rolekey/masterd/internal/ops/rotateops"

// RenewLimit is [rotateops.RenewLimit].
const RenewLimit = rotateops.RenewLimit

// CertsDue is [rotateops.CertsDue].
var CertsDue = rotateops.CertsDue
