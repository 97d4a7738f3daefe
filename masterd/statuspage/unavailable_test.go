package statuspage

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestUnavailablePageShowsText: the reason may quote another node.
func TestUnavailablePageShowsText(t *testing.T) {
	for why, want := range map[Trouble]string{
		{Message: "<b>a</b> & <!-- problem -->"}: "<li>&lt;b&gt;a&lt;/b&gt; &amp; &lt;!-- problem --&gt;</li>",
		{Message: "a", Hint: "</code>b"}:         `<li>a<span class="remedy">What to do: <code>&lt;/code&gt;b</code></span></li>`,
	} {
		w := httptest.NewRecorder()
		if !ServeUnavailable(w, httptest.NewRequest(http.MethodGet, Prefix, nil), why) || w.Code != http.StatusServiceUnavailable {
			t.Errorf("%+v: status %d", why, w.Code)
		}
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%+v: the page lacks %s:\n%s", why, want, w.Body)
		}
	}
}
