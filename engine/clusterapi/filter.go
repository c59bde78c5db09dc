package clusterapi

import "slices"

// filter returns a new slice with the items that match.
func filter[T any](all []T, matches func(T) bool) (found []T) {
	for _, item := range all {
		if matches(item) {
			found = append(found, item)
		}
	}
	return found
}

// matchesFilter reports whether a value passes an optional field of a request, which selects everything if it is empty.
func matchesFilter(wanted, value string) bool { return wanted == "" || wanted == value }

// sortedSet returns a sorted copy of a list without duplicates.
func sortedSet(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }
