package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/tools/ganeti"
)

const (
	listedFile     = "ganeti_pub_keys"
	knownHostsFile = "known_hosts"
)

// RestoreKeys implements ganeti.Machine.
func (l *Local) RestoreKeys(ctx context.Context, r ganeti.Restoration) error {
	if err := checkRestoration(r); err != nil {
		return fmt.Errorf("restore Ganeti's keys: %w", err)
	}
	return l.changeFiles(ctx, func() error {
		return runSteps(
			func() error { return l.writeOffer(ctx) },
			// Write ganeti_pub_keys before authorizing the keys. If this command is interrupted, the
			// next attempt needs that file to recognize the authorized keys as Ganeti's.
			func() error { return writeOthersFile(l.inGaneti(listedFile), renderListed(r.Listed), 0o600, nil) },
			func() error { return l.authorizeLines(ctx, r.Authorize) },
			func() error { return l.extendKnownHosts(r) },
		)
	})
}

// runSteps calls steps in order and stops at the first error.
func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func checkRestoration(r ganeti.Restoration) error {
	if len(r.KnownHosts) == 0 {
		return errors.New("known_hosts would be empty")
	}

	keys := slices.Concat(r.Authorize, slices.Collect(maps.Values(r.Listed)))
	words := slices.Collect(maps.Keys(r.Listed))
	for _, line := range r.KnownHosts {
		host, key, _ := strings.Cut(line, " ")
		words = append(words, host)
		keys = append(keys, key)
	}

	for _, line := range keys {
		if _, ok := parsePlainKey(line); !ok {
			return fmt.Errorf("%.60q is not one public key", line)
		}
	}
	for _, word := range words {
		if word == "" || strings.ContainsFunc(word, func(r rune) bool { return r <= ' ' }) {
			return fmt.Errorf("%.60q is not one word", word)
		}
	}
	return nil
}

func renderListed(listed map[string]string) []byte {
	var lines []string
	for _, id := range slices.Sorted(maps.Keys(listed)) {
		lines = append(lines, id+" "+listed[id])
	}
	return joinLines(lines)
}

func (l *Local) authorizeLines(ctx context.Context, lines []string) error {
	owner, err := l.findOwner()
	if err != nil {
		return err
	}
	return l.editAuthorized(ctx, authorizedFile, func(text []byte) ([]byte, error) { return appendLines(owner, text, lines), nil })
}

// extendKnownHosts adds the lines from r to Ganeti's known_hosts. It keeps all existing lines, because
// the operators may have added them.
func (l *Local) extendKnownHosts(r ganeti.Restoration) error {
	own, err := readOptional(l.inGaneti(knownHostsFile))
	if err != nil {
		return err
	}
	return writeOthersFile(l.inGaneti(knownHostsFile), appendMissingLines(joinLines(r.MasterHosts), slices.Concat(joinLines(r.KnownHosts), own)), 0o644, nil)
}
