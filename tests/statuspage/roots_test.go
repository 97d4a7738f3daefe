package statuspage

import (
	"testing"

	"github.com/chromedp/chromedp"

	"rolekey/masterd/state"
)

// TestWhoIsRoot: the answer for the chosen node follows the cluster.
func TestWhoIsRoot(t *testing.T) {
	s := serve(t, 3)
	s.AddScopedPeople()
	s.Confirm(s.well()...)
	b := open(t)
	b.do(chromedp.Navigate(s.url))
	b.until("the nodes are offered", `document.querySelectorAll("#root-node option").length === 4`)
	const text = `document.querySelector("#roots div").innerText`
	ask[bool](b, `(c => { c.value = "node3.lab.test"; return c.dispatchEvent(new Event("change")); })(document.querySelector("#root-node"))`)
	b.until("the remedy is shown", text+`.includes("gnt-node modify --master-capable=no node3.lab.test")`)
	b.shot("who-is-root")
	s.Do(state.KindAdmin, state.AdminChange{Name: "dana"})
	b.until("dana is gone, and the node is behind", `!`+text+`.includes("dana") && `+text+`.includes("may admit others")`)
}
