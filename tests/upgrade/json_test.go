package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// printers are commands that print JSON.
var printers = []string{
	"gnt-cluster info --json", "gnt-cluster map --json", "gnt-cluster getmaster --json", "gnt-cluster version --json", "gnt-cluster queue info --json",
	"gnt-cluster add-tags --json released", "gnt-cluster list-tags --json", "gnt-cluster search-tags --json released", "gnt-cluster verify --json",
	"gnt-cluster command --json true", "gnt-node list --json", "gnt-node info --json", "gnt-node list-fields --json", "gnt-node add --json spare.example",
	"gnt-node tokens list --json", "gnt-node modify --json -D no node4", "gnt-job list --json", "gnt-job info --json 1", "noded status --json",
	"gnt-cluster admin list --json", "gnt-cluster admin show --json bob", "gnt-cluster admin found --json", "gnt-cluster grants status --json",
	"gnt-cluster secret list --json", "gnt-cluster file list --json",
	"gnt-cluster admin export --json", "gnt-cluster admin list --json --node node4", "gnt-cluster admin remove --json --dry-run alice",
	"gnt-cluster grants show --json", "gnt-cluster remaining --json", "gnt-cluster suspended --json", "noded deny --json",
	statusPrinter,
}

// statusPrinter is the printer that exits with 3 while work is pending.
const statusPrinter = "gnt-cluster status --json"

// document finds the JSON behind what is said on standard error.
var document = regexp.MustCompile(`(?ms)^[[{].*`)

// printed lists the members of what the commands print as JSON on the master.
func (c *lab) printed() []string {
	c.t.Helper()
	var out []string
	for _, command := range printers {
		c.await(command, func() error {
			text, err := c.onMaster(strings.Fields(command)...)
			if command == statusPrinter {
				if err == nil {
					return errors.New("it exits with 0, although the rotation that furnish has begun waits")
				}
				err = committed(err)
			}
			if err != nil {
				return err
			}
			var v any
			if err := json.Unmarshal([]byte(document.FindString(text)), &v); err != nil {
				return fmt.Errorf("%w: %s", err, text)
			}
			out = append(out, parts(command+": ", v)...)
			return nil
		})
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// parts lists a value's members, with the kind of each but null. What opcodes hold,
// and which refusals there were, depends on what happened, and no_ganeti and sshd_unit on the machine.
func parts(name string, v any) (out []string) {
	switch v := v.(type) {
	case map[string]any:
		for member, of := range v {
			if member == "ops" || member == "refusals" || member == "no_ganeti" || member == "sshd_unit" {
				of = nil
			}
			out = append(out, parts(name+"."+member, of)...)
		}
		return append(out, name+" object")
	case []any:
		for _, of := range v {
			out = append(out, parts(name+"[]", of)...)
		}
		return append(out, name+" list")
	case nil:
		return nil
	default:
		return []string{fmt.Sprintf("%s %T", name, v)}
	}
}
