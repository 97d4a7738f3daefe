package stored

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster/settings"
)

const statePackage = "rolekey/masterd/state"

// documents lists the stored types that are neither the body of a command nor the request of a job.
var documents = []struct{ name, pkg, goType string }{
	{"entry", statePackage, "wireCommand"},
	{"snapshot", statePackage, "snapshotWire"},
	{"envelope", "rolekey/candmap", "Envelope"},
	{"map", "rolekey/candmap", "wireMap"},
	{"beacon", "rolekey/candmap", "wireBeacon"},
	{"roster-index-1", "rolekey/candmap", "wireIndex"},
	{"roster-index-2", "rolekey/candmap", "wireIndex2"},
	{"roster-bucket", "rolekey/candmap", "wireBucket"},
	{"roster-change", "rolekey/candmap", "wireChange"},
	{"host-keys", "rolekey/pki", "wireHosts"},
	{"job/options", "rolekey/masterd/opcode", "Options"},
	{"job/checkpoint", "rolekey/masterd/engine", "Checkpoint"},
}

// describeSettings returns the lines for the given settings. A line that states a feature level ends
// with "level N".
func describeSettings(list []*settings.Setting) (lines []string) {
	for _, s := range list {
		name := "setting/" + s.Member
		lines = append(lines, fmt.Sprintf("%s level %d", name, s.Level))
		if s.LogLevel != 0 {
			lines = append(lines, fmt.Sprintf("%s in the log from level %d", name, s.LogLevel))
		}
		if s.Max.Number != 0 {
			lines = append(lines, fmt.Sprintf("%s from %d to %d", name, cmp.Or(s.MinStored, s.Min).Number, s.Max.Number))
		}
		for _, word := range s.Words {
			lines = append(lines, fmt.Sprintf("%s=%s level %d", name, word, s.FindValueLevel(settings.FromWord(word))))
		}
	}
	return lines
}

// description collects one line for each JSON value: its path, its type, and "optional" if the encoding
// can omit it. The lines have no Go names, so renaming or moving a Go type does not change them.
type description struct {
	t     *testing.T
	lines []string
}

// describeFormats returns the lines for all that is stored as JSON, with members in the order of their
// encoding.
func describeFormats(t *testing.T) []string {
	t.Helper()
	sources := loadSources(t, statePackage, "rolekey/candmap", "rolekey/pki", "rolekey/masterd/opcode",
		"rolekey/masterd/roles", "rolekey/masterd/engine", "rolekey/masterd/ops", "rolekey/masterd/jobs")

	d := &description{t: t}
	for _, doc := range documents {
		object := sources[doc.pkg].Scope().Lookup(doc.goType)
		if object == nil {
			t.Fatalf("%s has no type %s: correct the table documents", doc.pkg, doc.goType)
		}
		d.addValue(doc.name, object.Type(), "")
	}

	d.addCommands(sources[statePackage])
	for _, path := range slices.Sorted(maps.Keys(sources)) {
		d.addRequests(sources[path])
		d.addNotes(sources[path])
		d.addSteps(sources[path])
	}
	return d.lines
}

func (d *description) add(line string) {
	if !slices.Contains(d.lines, line) {
		d.lines = append(d.lines, line)
	}
}

// addCommands describes the entries of the table state.kinds, which have the form KIND: reader[BODY]().
func (d *description) addCommands(s *source) {
	for _, spec := range findAll[*ast.ValueSpec](s) {
		if spec.Names[0].Name != "kinds" || s.Scope().Lookup("kinds").Pos() != spec.Pos() {
			continue
		}
		for _, element := range spec.Values[0].(*ast.CompositeLit).Elts {
			entry := element.(*ast.KeyValueExpr)
			body := entry.Value.(*ast.CallExpr).Fun.(*ast.IndexExpr).Index
			d.addValue("command/"+constant.StringVal(s.info.Types[entry.Key].Value), s.info.TypeOf(body), "")
		}
	}
}

// addRequests describes the request type of each declaration ops.Job[REQUEST]{Info: Info{ID: ...}}.
func (d *description) addRequests(s *source) {
	for _, literal := range findAll[*ast.CompositeLit](s) {
		job := s.info.TypeOf(literal)
		if !hasName(job, "rolekey/masterd/ops.Job") {
			continue
		}

		id := s.info.Types[findField(findField(literal, "Info"), "ID")].Value
		if id == nil {
			d.t.Fatalf("a declaration of %s has no constant Info.ID", job)
		}
		d.addValue("job/"+constant.StringVal(id), job.(*types.Named).TypeArgs().At(0), "")
	}
}

// findField returns the value of a field in a struct literal, or nil if there is none.
func findField(literal ast.Expr, name string) ast.Expr {
	if l, ok := literal.(*ast.CompositeLit); ok {
		for _, element := range l.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == name {
				return field.Value
			}
		}
	}
	return nil
}

// addNotes describes the arguments of Checkpoint.AddNote, whose members become those of the checkpoint.
func (d *description) addNotes(s *source) {
	for _, call := range findAll[*ast.CallExpr](s) {
		if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "AddNote" {
			d.addValue("job/checkpoint", s.info.TypeOf(call.Args[0]), "")
		}
	}
}

func (d *description) addSteps(s *source) {
	for _, name := range s.Scope().Names() {
		if c, ok := s.Scope().Lookup(name).(*types.Const); ok && hasName(c.Type(), "rolekey/masterd/roles.StepKind") {
			d.add("job/step/" + constant.StringVal(c.Val()))
		}
	}
}

// addValue describes a value of type t and all values inside it. suffix ends the value's own line. In a
// path, [] stands for the elements of a list and {} for the values of a map.
func (d *description) addValue(path string, t types.Type, suffix string) {
	switch {
	case strings.Count(path, ".") > 20:
		d.t.Fatalf("%s: this test cannot describe a recursive type", path)
	case hasName(t, statePackage+".JobUpdate") && path != "command/job-update":
		d.add(path + " like command/job-update" + suffix) // many commands contain a job update
		return
	case hasName(t, "encoding/json/jsontext.Value"): // json.RawMessage is an alias of it
		d.add(path + " raw" + suffix)
		return
	case hasMethod(t, "MarshalText") && (hasName(t, "time.Time") || !hasMethod(t, "MarshalJSON")):
		d.add(path + " string" + suffix)
		return
	case types.IsInterface(t) && strings.HasPrefix(path, "job/"):
		d.add(path + " any" + suffix)
		return
	case hasMethod(t, "MarshalJSON"):
		d.t.Fatalf("%s: this test cannot see the members of %s, which encodes itself", path, t)
	}

	switch u := t.Underlying().(type) {
	case *types.Basic:
		d.add(path + " " + types.Typ[u.Kind()].Name() + suffix)
	case *types.Pointer:
		d.addValue(path, u.Elem(), suffix)
	case *types.Slice:
		if types.Identical(u.Elem(), types.Typ[types.Byte]) {
			d.add(path + " bytes" + suffix)
			return
		}
		d.addValue(path+"[]", u.Elem(), suffix)
	case *types.Array:
		d.addValue(fmt.Sprintf("%s[%d]", path, u.Len()), u.Elem(), suffix)
	case *types.Map:
		d.addValue(path+"{}", u.Elem(), suffix)
	case *types.Struct:
		d.add(path + " object" + suffix)
		d.addMembers(path, u)
	default:
		d.t.Fatalf("%s: this test cannot see the members behind %s", path, t)
	}
}

// addMembers describes the fields of a struct by the rules of encoding/json.
func (d *description) addMembers(path string, s *types.Struct) {
	for i := range s.NumFields() {
		field := s.Field(i)
		tag := reflect.StructTag(s.Tag(i)).Get("json")
		name, options, _ := strings.Cut(tag, ",")

		target := field.Type()
		if pointer, ok := target.(*types.Pointer); ok {
			target = pointer.Elem()
		}
		embedded, isStruct := target.Underlying().(*types.Struct)

		switch {
		case tag == "-":
		case field.Embedded() && isStruct && name == "":
			d.addMembers(path, embedded)
		case field.Exported():
			d.addValue(path+"."+cmp.Or(name, field.Name()), field.Type(), describeOptions(field.Type(), options))
		}
	}
}

// describeOptions returns the end of the line for a field of type t with these options in its JSON tag.
func describeOptions(t types.Type, options string) (suffix string) {
	if strings.Contains(options, "string") {
		suffix = " quoted"
	}

	_, isStruct := t.Underlying().(*types.Struct)
	_, isArray := t.Underlying().(*types.Array)
	canBeEmpty := !isStruct && !isArray
	if strings.Contains(options, "omitzero") || (canBeEmpty && strings.Contains(options, "omitempty")) {
		suffix += " optional"
	}
	return suffix
}
