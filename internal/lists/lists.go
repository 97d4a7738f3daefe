// Package lists has the operations on slices that package slices lacks.
package lists

import "slices"

// AppendNew appends the given values to the list, skipping any that are already in the list. It
// searches linearly, so it is meant for short lists.
func AppendNew[T comparable](list []T, values ...T) []T {
	for _, v := range values {
		if !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

// ConvertAll converts each value, and stops at the first error.
func ConvertAll[From, To any](values []From, convert func(From) (To, error)) (list []To, err error) {
	for _, v := range values {
		converted, err := convert(v)
		if err != nil {
			return nil, err
		}
		list = append(list, converted)
	}
	return list, nil
}
