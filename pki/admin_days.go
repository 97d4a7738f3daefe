package pki

import "time"

// ConvertAdminDays converts the lifetime of an administrator's certificate from days to a duration. To
// avoid overflow, it clamps an out-of-range number to a duration that IssueAdmin still rejects.
func ConvertAdminDays(days int) time.Duration {
	return time.Duration(min(max(days, 0), int(MaxLifetimeAdmin/day)+1)) * day
}
