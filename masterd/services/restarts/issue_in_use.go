package restarts

import "rolekey/internal/grants"

// FindIssueInUse returns the batch number of the certificate that the service is confirmed to use, or 0
// if there is no confirmation. A TLS handshake that shows a certificate of the grant outweighs the start
// time of the unit.
func (s Service) FindIssueInUse() uint64 {
	files := s.findFiles()
	switch {
	case s.JudgePresented() != PresentsUnknown:
		return s.Node.FindIssue(s.Item.Name, files.Presented)
	case s.HasFiles() && s.HasStartedWith(grants.PartCertificate) && !s.isCheckUncertain():
		return s.Node.FindIssue(s.Item.Name, files.Serial)
	}
	return 0
}
