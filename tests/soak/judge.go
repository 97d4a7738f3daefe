package main

import (
	"errors"
	"fmt"
	"slices"
)

// least is the number of samples that a verdict needs.
const least = 8

// judge compares the last quarter of the time with the one before it, and returns what grew
// more than noise does. Medians ignore single peaks.
func judge(all []sample) error {
	if len(all) < least {
		return fmt.Errorf("%d samples are too few for a verdict", len(all))
	}
	quarter := len(all) / 4
	third, last := all[len(all)-2*quarter:len(all)-quarter], all[len(all)-quarter:]
	var errs []error
	for i, f := range figures {
		before, after := median(third, i), median(last, i)
		verdict := "bounded"
		if after > before*(1+f.share)+f.slack {
			verdict = "GROWS"
			errs = append(errs, fmt.Errorf("%s: %.1f, then %.1f", f.name, before, after))
		}
		fmt.Printf("%-17s%10.1f%10.1f  %s (allowed: %.0f %% and %.0f)\n", f.name, before, after, verdict, 100*f.share, f.slack)
	}
	return errors.Join(errs...)
}

func median(of []sample, figure int) float64 {
	var values []float64
	for _, s := range of {
		values = append(values, s[figure])
	}
	slices.Sort(values)
	return values[len(values)/2]
}
