package pki

import "time"

// ConvertAdminDays returns the validity of an administrator's certificate that is given in days.
// For a number that would overflow it returns a validity that IssueAdmin refuses.
func ConvertAdminDays(days int) time.Duration {
	return time.Duration(min(max(days, 0), int(MaxLifetimeAdmin/day)+1)) * day
}
