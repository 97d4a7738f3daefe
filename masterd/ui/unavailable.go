package ui

import (
	_ "embed"
	"html"
	"io"
	"net/http"
	"strings"
)

// unavailablePage has a place for one problem. It is not a template of html/template, because that
// package makes the linker keep every exported method of the program.
//
//go:embed page/unavailable.html
var unavailablePage string

// renderUnavailable returns the page. The texts stand only in the content of elements.
func renderUnavailable(why Trouble) string {
	problem := html.EscapeString(why.Message)
	if why.Hint != "" {
		problem += `<span class="remedy">What to do: <code>` + html.EscapeString(why.Hint) + `</code></span>`
	}
	return strings.Replace(unavailablePage, "<!-- problem -->", problem, 1)
}

// ServeUnavailable answers a browser while this candidate cannot check logins, because it does
// not know the cluster's state. The page says why, and loads itself again. It returns false,
// without an answer, if the request is for data.
func ServeUnavailable(w http.ResponseWriter, r *http.Request, why Trouble) bool {
	switch name := strings.TrimPrefix(r.URL.Path, Prefix); name {
	case "":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, renderUnavailable(why)) // the peer may have closed the connection
	case "ui.css", "icon.svg": // these tell nothing about the cluster
		file(w, name, fileTypes[name])
	default:
		return false
	}
	return true
}
