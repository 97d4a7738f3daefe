package chaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/paths"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/kit"
)

// ends notes what lies on the nodes, and which maps they accepted during the run. The error says what
// is not yet as ordered.
func (r *Run) ends() error {
	h := &r.record.history
	h.Ends, h.Maps = nil, nil
	current := map[string]string{} // the key that each node holds now
	for _, n := range r.world.Nodes() {
		if k := r.sshKey(n); k != nil {
			current[k.Key] = k.ID
		}
	}
	for _, n := range r.world.Nodes() {
		e, err := r.endOf(n, current)
		if err != nil {
			return fmt.Errorf("%s: %w", n.Short(), err)
		}
		maps, err := accepted(n)
		if err != nil {
			return fmt.Errorf("%s: %w", n.Short(), err)
		}
		h.Ends, h.Maps = append(h.Ends, e), append(h.Maps, maps...)
	}
	if faults := judge.Ends(h); len(faults) > 0 {
		return errors.New(faults[0].Text)
	}
	return nil
}

func (r *Run) endOf(n Node, current map[string]string) (e judge.End, err error) {
	e = judge.End{Node: n.Short(), Values: map[string]string{"grant/" + n.Short(): ""}}
	env, err := kit.CurrentMap(n.Machine())
	if err != nil {
		return e, err
	}
	e.Map = env.Hash().String()
	if _, err := os.Stat(grantFile(n, grantTag, "cert.pem")); err == nil {
		e.Values["grant/"+n.Short()] = grantTag
	}
	text, err := os.ReadFile(n.Machine().AuthorizedKeys())
	if err != nil {
		return e, err
	}
	for _, name := range people {
		e.Values["person/"+name] = ""
	}
	ours := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "# BEGIN ROLEKEY"):
			ours = true
		case strings.HasPrefix(line, "# END ROLEKEY"):
			ours = false
		case !ours:
			e.Lines = append(e.Lines, line)
		default:
			r.keyIn(&e, line, current)
		}
	}
	return e, nil
}

// keyIn notes whose key a line of Rolekey's block holds.
func (r *Run) keyIn(e *judge.End, line string, current map[string]string) {
	public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return // a comment
	}
	k := r.keys.owner(public.Marshal())
	if strings.HasPrefix(k.Key, "person/") {
		e.Values[k.Key] += k.ID
	} else if current[k.Key] != k.ID {
		k = &Key{Key: k.Key + ", which it holds no more"}
	}
	if !slices.Contains(e.Keys, k.Key) {
		e.Keys = append(e.Keys, k.Key)
	}
}

// accepted reads from a node's audit log which maps it accepted.
func accepted(n Node) (list []judge.Map, err error) {
	text, err := os.ReadFile(paths.Layout{Root: n.Machine().Root}.NodedAudit())
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		var l struct {
			Act   string
			After struct{ Version, Hash string }
		}
		if json.Unmarshal([]byte(line), &l) != nil || l.Act != "map_accepted" {
			continue // a crash may have cut a line off
		}
		m := judge.Map{Node: n.Short(), Hash: l.After.Hash}
		if _, err := fmt.Sscanf(l.After.Version, "%d.%d", &m.Epoch, &m.Version); err != nil {
			return nil, fmt.Errorf("map %q: %w", l.After.Version, err)
		}
		list = append(list, m)
	}
	if len(list) == 0 {
		return nil, errors.New("its audit log names no map")
	}
	return list, nil
}
