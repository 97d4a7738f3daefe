package install

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/task"
	"rolekey/noded/services"
	"rolekey/noded/units"
)

// serve does for services what noded does, on the machine of folders.sh. It prints what
// happens.
func serve(t *testing.T) {
	s, err := services.OpenStore(services.StoreConfig{Dir: "/var/lib/rolekey/grants"})
	if err != nil {
		t.Fatal(err)
	}
	changed, err := s.Put("app", "app", map[string][]byte{"secret": []byte("the secret\n")})
	fmt.Println("grant: changed", changed, err)

	names := []string{"running", "slow", "stopped", "failed", "broken", "without-reload", "missing"}
	r, err := units.Open(units.Config{File: "/var/lib/rolekey/test-units.json"})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		err = errors.Join(err, r.Need(name+".service"))
	}

	g := task.New(t.Context())
	g.Go("reloads", r.Run)
	err = errors.Join(err, r.Tried(t.Context()))
	g.Stop()
	if err := errors.Join(err, g.Wait()); err != nil {
		t.Fatal(err)
	}

	problems := map[string]string{}
	for _, u := range r.State() {
		problem, _, _ := strings.Cut(u.Problem, ";") // without the hint
		problems[u.Unit], _, _ = strings.Cut(problem, ": exit status")
	}
	for _, name := range names {
		fmt.Printf("reload %s: %s\n", name, cmp.Or(problems[name+".service"], "<nil>"))
	}
}
