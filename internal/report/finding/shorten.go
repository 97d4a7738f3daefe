package finding

import (
	"encoding/json"
	"fmt"
	"slices"
)

// CodeShortened is the code of the finding that Shorten appends to a list that it has shortened.
const CodeShortened Code = "shortened"

const (
	summaryRoom  = 512 // bytes reserved for the final CodeShortened finding
	keptSubjects = 40  // maximum number of subjects per finding in a shortened list
)

// Shorten returns a version of l whose JSON encoding has at most limit bytes; limit must be 512 or
// more. If l is too large, Shorten groups it by cause, and then drops subjects and the least urgent
// findings. LeavesOpen and FindWorst give the same results for the shortened list as for l.
func (l List) Shorten(limit int) List {
	if measureJSON(l) <= limit {
		return l
	}

	var kept, omitted List
	room := limit - summaryRoom
	for _, f := range l.GroupByCause() {
		f = f.limitSubjects()
		if measureJSON(List{f}) > room/4 { // keep one large finding from crowding out the others
			f = f.limitRemedies()
		}
		if size := measureJSON(List{f}); size <= room {
			kept = append(kept, f)
			room -= size
		} else {
			omitted = append(omitted, f)
		}
	}

	summary := Finding{Code: CodeShortened, Severity: omitted.FindWorst(), Advisory: !omitted.LeavesOpen(), Text: "the list of findings is shortened"}
	if len(omitted) > 0 {
		summary.Text = fmt.Sprintf("there is no room for %d more findings", len(omitted))
		summary.Remedies = []Remedy{RunInCluster("gnt-cluster verify").WithCondition("to see what is still open")}
	}
	return append(kept, summary)
}

func (f Finding) limitSubjects() Finding {
	if len(f.Subjects) <= keptSubjects {
		return f
	}
	all, details := f.countSubjects(), f.countDetails()
	f.People = f.ListPeople() // remedies may still mention people who are dropped from Subjects
	f.Subjects = slices.Clone(f.Subjects[:keptSubjects])
	f.Omitted += all - f.countSubjects()
	if f.countDetails() < details {
		f.Remedies = withholdDismissals(f.Remedies)
	}
	return f
}

// limitRemedies shrinks f by keeping the node-specific remedies of only the first MaxNamed nodes. Such
// remedies take much space, because the command is repeated for every node.
func (f Finding) limitRemedies() Finding {
	places := map[string]int{"": 0}
	f.Remedies = slices.DeleteFunc(slices.Clone(f.Remedies), func(r Remedy) bool {
		if _, ok := places[r.Node]; !ok {
			places[r.Node] = len(places)
		}
		return places[r.Node] > MaxNamed
	})
	f.Remedies = markOmitted(f.Remedies, max(len(places)-1-MaxNamed, 0))
	return f
}

// countSubjects returns the number of distinct subjects of f. A subject that appears with several
// details is counted once.
func (f Finding) countSubjects() (n int) {
	for _, kind := range f.listKinds() {
		n += len(f.ListNames(kind))
	}
	return n
}

func (f Finding) listKinds() (kinds []Kind) {
	for _, s := range f.Subjects {
		kinds = append(kinds, s.Kind)
	}
	return dropDuplicates(kinds)
}

// measureJSON returns the size of l's JSON encoding. If l cannot be encoded, for example because of a
// time after the year 9999, it returns a huge size that exceeds any limit.
func measureJSON(l List) int {
	encoded, err := json.Marshal(l)
	if err != nil {
		return 1 << 30
	}
	return len(encoded)
}
