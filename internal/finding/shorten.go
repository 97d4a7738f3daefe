package finding

import (
	"encoding/json"
	"fmt"
	"slices"
)

// CodeShortened is the last finding of a list that Shorten has changed.
const CodeShortened Code = "shortened"

const (
	summaryRoom  = 512 // bytes for the finding with CodeShortened
	keptSubjects = 40  // of each finding in a shortened list
)

// Shorten returns a list whose JSON has at most limit bytes; limit must be 512 or more. A larger list
// is grouped by cause, and then loses subjects and its least urgent findings. LeavesOpen and
// FindWorst give the same results as for the whole list.
func (l List) Shorten(limit int) List {
	if measureJSON(l) <= limit {
		return l
	}

	var kept, omitted List
	room := limit - summaryRoom
	for _, f := range l.GroupByCause() {
		f = f.limitSubjects()
		if measureJSON(List{f}) > room/4 { // leave room for other causes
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
	f.People = f.ListPeople() // remedies may name those who are left out
	f.Subjects = slices.Clone(f.Subjects[:keptSubjects])
	f.Omitted += all - f.countSubjects()
	if f.countDetails() < details {
		f.Remedies = withholdDismissals(f.Remedies)
	}
	return f
}

// limitRemedies drops the remedies on all but the first few nodes, because each repeats its command.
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

// countSubjects counts a subject once, however many details it has.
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

// measureJSON returns the encoded size of a list. What cannot be encoded, such as a time after the
// year 9999, fits nowhere.
func measureJSON(l List) int {
	encoded, err := json.Marshal(l)
	if err != nil {
		return 1 << 30
	}
	return len(encoded)
}
