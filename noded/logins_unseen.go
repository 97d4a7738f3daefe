package noded

import "rolekey/noded/logins"

// configureUnseen returns what the member's Sessions needs to know when it cannot see logins.
func (m *member) configureUnseen() logins.UnseenConfig { return logins.UnseenConfig{} }
