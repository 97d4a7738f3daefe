package noded

import (
	"context"

	"rolekey/internal/report/audit"
	"rolekey/noded/logins"
	"rolekey/noded/system"
	"rolekey/noded/unseen"
)

// unseenFile is the file in the node directory with the periods in which noded could not see logins.
const unseenFile = "unseen-logins.json"

// configureUnseen returns what the member's Sessions needs to know when it cannot see logins.
func (m *member) configureUnseen() logins.UnseenConfig {
	host := system.OpenSystemd(m.cfg.Paths)
	if host == nil {
		return logins.UnseenConfig{}
	}

	return logins.UnseenConfig{
		File:          m.file(unseenFile),
		FindOfferLine: host.FindOfferLine,
		ReadSettings:  func(ctx context.Context) (unseen.Settings, error) { return m.readLogSettings(ctx, host) },
		IsUnmanaged: func() bool {
			v := m.view()
			return v.Map != nil && !v.Map.ManagesSSH()
		},
	}
}

// readLogSettings returns the setting of journald or sshd that drops the lines of logins, if there is one.
func (m *member) readLogSettings(ctx context.Context, host *system.Systemd) (unseen.Settings, error) {
	switch journal := host.ReadJournalSettings(); {
	case journal.StoresNothing:
		return unseen.Settings{Cause: audit.UnseenJournalStorage}, nil
	case journal.DropsInfo:
		return unseen.Settings{Cause: audit.UnseenJournalLevel}, nil
	}

	set, err := m.sshd.Current(ctx)
	if err != nil {
		return unseen.Settings{}, err
	}
	some, all, err := set.FindQuietLogins(ctx)
	if !some {
		return unseen.Settings{}, err
	}
	return unseen.Settings{Cause: audit.UnseenLogLevel, IsPartial: !all}, nil
}
