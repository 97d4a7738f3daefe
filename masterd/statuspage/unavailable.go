package statuspage

import (
	_ "embed"
	"html"
	"io"
	"net/http"
	"strings"

	"rolekey/internal/report/finding"
)

// unavailablePage is the HTML of the error page, with a placeholder for one problem. It does not use
// html/template, because that package makes the linker keep every exported method of the program.
//
//go:embed page/unavailable.html
var unavailablePage string

// renderUnavailable returns the error page with the given message and hint filled in. HTML escaping is
// sufficient, because these texts appear only as the content of elements.
//
// Without the state it is unknown whether the cluster runs beside Ganeti, so commands get their long
// names, which work in both cases.
func renderUnavailable(why Trouble) string {
	problem := html.EscapeString(why.Message)
	if why.Hint != "" {
		problem += `<span class="remedy">What to do: <code>` + html.EscapeString(why.Hint) + `</code></span>`
	}
	return strings.Replace(unavailablePage, "<!-- problem -->", finding.ExpandCommandNames(problem), 1)
}

// ServeUnavailable responds to a browser while this candidate lacks the cluster's state and therefore
// cannot check logins. It serves an error page that shows the given reason and reloads itself. If the
// request is for data, ServeUnavailable writes no response and returns false.
func ServeUnavailable(w http.ResponseWriter, r *http.Request, why Trouble) bool {
	switch name := strings.TrimPrefix(r.URL.Path, Prefix); name {
	case "":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, renderUnavailable(why)) // ignore the error: the client may have closed the connection
	case "ui.css", "icon.svg": // safe without a login: these files reveal nothing about the cluster
		file(w, name, fileTypes[name])
	default:
		return false
	}
	return true
}
