package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"sync"

	"rolekey/internal/input/strictoml"
)

var sshTable = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^[ \t]*\[[ \t]*ssh[ \t]*\][ \t]*(#.*)?\r?\n`)
})

// PrepareJoin implements ganeti.Machine. It restarts noded, which reads its configuration only at
// startup. A machine that is already in a Rolekey cluster is left unchanged, because the cluster
// already has its host keys.
func (l *Local) PrepareJoin(ctx context.Context) error {
	return l.changeFiles(ctx, func() error {
		owner, err := l.findOwner()
		if err != nil || !owner.Cluster.IsZero() {
			return err
		}
		if err := l.restrictHostKeys(); err != nil {
			return err
		}
		_, err = l.runSystemctl(ctx, "restart", "rolekey-noded.service")
		return err
	})
}

func (l *Local) restrictHostKeys() error {
	path := l.layout.NodedConfig()
	key := l.layout.In(ownHostKey)
	if l.readHostKey() == "" {
		return fmt.Errorf("%s has no Ed25519 key; make one with \"ssh-keygen -A\", and reload sshd", key)
	}

	setting := fmt.Sprintf("host_keys = [%q]", key)
	check := func(file string) error {
		if keys, err := readHostKeysSetting(file); err != nil || !slices.Equal(keys, []string{key}) {
			return fmt.Errorf("%s must name only the host key that Ganeti does not share; write into its table [ssh]: %s", path, setting)
		}
		return nil
	}

	if keys, err := readHostKeysSetting(path); err != nil || len(keys) > 0 {
		return errors.Join(err, check(path))
	}

	text, err := readOptional(path)
	if err != nil {
		return err
	}
	return writeOthersFile(path, insertSetting(text, setting), 0o644, check)
}

func readHostKeysSetting(path string) ([]string, error) {
	var config struct {
		SSH struct {
			HostKeys []string `toml:"host_keys"`
		} `toml:"ssh"`
	}
	if err := strictoml.DecodeKnownKeys(path, &config); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return config.SSH.HostKeys, nil
}

// insertSetting adds the given line to the [ssh] table of a TOML document, creating the table if
// necessary. All other lines are preserved.
func insertSetting(text []byte, setting string) []byte {
	text = endLine(text)
	lines := []byte("# Ganeti copies the other host keys to all nodes.\n" + setting + "\n")
	if at := sshTable().FindIndex(text); at != nil {
		return slices.Concat(text[:at[1]], lines, text[at[1]:])
	}
	return slices.Concat(text, []byte("\n[ssh]\n"), lines)
}
