package finding

// The codes of a search of the audit logs. Package catalog describes them.
const (
	AuditNotAsked   Code = "audit-not-asked"
	AuditUnreadable Code = "audit-unreadable"
	AuditGap        Code = "audit-gap"
	AuditLimit      Code = "audit-limit"
	AuditLocal      Code = "audit-local"
	AuditPending    Code = "audit-pending"
	AuditNoPerson   Code = "audit-no-person"
)
