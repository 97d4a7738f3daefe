package install

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/noded/grantfiles"
	"rolekey/noded/units"
)

// serve does for services what noded does, on the machine of folders.sh. It prints what
// happens.
func serve(t *testing.T) {
	s, err := grantfiles.Open(grantfiles.Config{Dir: "/var/lib/rolekey/grants"})
	if err != nil {
		t.Fatal(err)
	}
	changed, err := s.Put("app", "app", map[string][]byte{"secret": []byte("the secret\n")})
	fmt.Println("grant: changed", changed, err)
	for _, unit := range []string{"running", "slow", "stopped", "failed", "broken", "without-reload", "missing"} {
		said, _, _ := strings.Cut(fmt.Sprint(units.Systemctl(t.Context(), unit+".service")), ": exit status")
		fmt.Printf("reload %s: %s\n", unit, said)
	}
}
