package ui

import (
	"html/template"
	"net/http"
	"strings"
)

var unavailablePage = template.Must(template.ParseFS(files, "page/unavailable.html"))

// ServeUnavailable answers a browser while this candidate cannot check logins, because it does
// not know the cluster's state. The page says why, and loads itself again. It returns false,
// without an answer, if the request is for data.
func ServeUnavailable(w http.ResponseWriter, r *http.Request, why Trouble) bool {
	switch name := strings.TrimPrefix(r.URL.Path, Prefix); name {
	case "":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = unavailablePage.Execute(w, why) // the peer may have closed the connection
	case "ui.css", "icon.svg": // these tell nothing about the cluster
		file(w, name, fileTypes[name])
	default:
		return false
	}
	return true
}
