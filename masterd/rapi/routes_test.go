package rapi_test

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
)

func TestEveryWritingRouteIsDeclared(t *testing.T) {
	for _, r := range rapi.Routes(newBench(t, 1).Backend) {
		reads := r.Verb == http.MethodGet || r.Path == "/2/query/{what}"
		op, isKnown := ops.Table[r.Op.ID]
		declared := isKnown && op.Needs == r.Op.Needs && op.OverRAPI == r.Op.OverRAPI
		if declared == reads {
			t.Errorf("%s %s has the declaration %q: all writing routes need one from package ops, and only they", r.Verb, r.Path, r.Op.ID)
		}
	}
}

// TestHandlersWriteThroughTheGuard reads the source: a handler that calls the backend itself
// would skip its declaration.
func TestHandlersWriteThroughTheGuard(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var writers, callers []string
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "_test.go") && regexp.MustCompile(`\.(Change|Submit)\(`).Match(text) {
			writers = append(writers, name)
		}
		if !strings.HasSuffix(name, "_test.go") && regexp.MustCompile(`\.(Cancel|Archive|DrainQueue|Admit|RevokeAdmission|Failover)\(`).Match(text) {
			callers = append(callers, name)
		}
	}
	if !slices.Equal(callers, []string{"calls.go"}) {
		t.Errorf("the backend's other methods that write are called in %v, want only calls.go", callers)
	}
	if !slices.Equal(writers, []string{"guard.go"}) {
		t.Errorf("Backend.Change and Backend.Submit are called in %v, want only guard.go", writers)
	}
}

func TestRootOnlyRoutesRefuseRemoteAdmins(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 2)
	r.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	r.user("root", "the password", cluster.PermissionAdmin)
	before, _ := r.State()
	fill, tried := strings.NewReplacer("{name}", "x", "{kind:secret|file}", "secret"), 0
	for _, route := range rapi.Routes(r.Backend) {
		if route.Op.Forbidden == nil {
			continue
		}
		tried++
		w := r.call(route.Verb, fill.Replace(route.Path), "", "root", "the password")
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "over the remote API") {
			t.Errorf("%s %s: %d %s", route.Verb, route.Path, w.Code, w.Body)
		}
	}
	if after, _ := r.State(); after != before || tried < 16 {
		t.Errorf("%d routes were tried; the state has changed: %v", tried, after != before)
	}
}
