package sshd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/internal/slack"
	"rolekey/sshkeys"
)

// notesTime is the timeout for the sshd queries that ListNotes makes after the configuration has
// changed.
const notesTime = 2 * time.Second

// ListNotes returns notices about sshd settings that are unusual but not errors: those of
// Logins.ListNotes, one if some logins cannot be judged, and one if sshd's LogLevel is too low to log the
// logins to the managed account.
func (s *Settings) ListNotes() []string {
	notes := s.Logins.ListNotes()
	if s.server == nil || !s.Told() {
		return notes
	}

	ctx, cancel := slack.WithTimeout(context.Background(), notesTime)
	defer cancel()
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	answers, err := s.server.askAboutAnybody(ctx, s)
	if errors.Is(err, sshkeys.ErrNotCovered) { // ListKeySources reports other errors
		notes = append(notes, "it is not known whether sshd admits the administrators: "+errors.Unwrap(err).Error())
	}

	if i := slices.IndexFunc(answers, sshkeys.Config.IsQuiet); i >= 0 {
		notes = append(notes, "sshd's LogLevel is below INFO ("+cmp.Or(answers[i].At("LogLevel"), "place not known")+"), "+
			"so logins are not audited, and noded may not know who owns a detached process or a connection to another account; "+
			"a removal may then list a colleague's processes or end a colleague's idle connection; set it to INFO, and restart sshd")
	}
	return notes
}

// FindQuietLogins reports whether sshd's LogLevel is too low to log some of the logins to the managed account, and
// whether it is too low for all of them. After an error, the results cover only the logins that sshd has described.
func (s *Settings) FindQuietLogins(ctx context.Context) (some, all bool, err error) {
	if s.server == nil || !s.Told() {
		return false, false, nil
	}

	ctx, cancel := slack.WithTimeout(ctx, notesTime)
	defer cancel()
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	answers, err := s.server.askAboutAnybody(ctx, s)
	if errors.Is(err, sshkeys.ErrNotCovered) { // another attempt would not tell more
		err = nil
	}

	isLogged := func(c sshkeys.Config) bool { return !c.IsQuiet() }
	return slices.ContainsFunc(answers, sshkeys.Config.IsQuiet), !slices.ContainsFunc(answers, isLogged), err
}
