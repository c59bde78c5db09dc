package draft

import (
	"slices"
	"sync"
)

// filter returns the elements of a list that match, in a new slice.
func filter[T any](list []T, matches func(T) bool) []T {
	var found []T
	for _, element := range list {
		if matches(element) {
			found = append(found, element)
		}
	}
	return found
}

// appendNew appends an element to a list, unless the list has it already.
func appendNew[T comparable](list []T, element T) []T {
	if slices.Contains(list, element) {
		return list
	}
	return append(list, element)
}

// mapInParallel calls f for all elements of a list at once, and returns the results in the list's order.
func mapInParallel[T, R any](list []T, f func(T) R) []R {
	results := make([]R, len(list))
	var work sync.WaitGroup
	for i, element := range list {
		work.Go(func() { results[i] = f(element) })
	}
	work.Wait()
	return results
}

// preferred returns the elements of a list that match, or the whole list if none does.
func preferred[T any](list []T, matches func(T) bool) []T {
	if found := filter(list, matches); len(found) > 0 {
		return found
	}
	return list
}

// matchingFirst returns a copy of a list with the elements that match before the others.
func matchingFirst[T any](list []T, matches func(T) bool) []T {
	var first, rest []T
	for _, element := range list {
		if matches(element) {
			first = append(first, element)
		} else {
			rest = append(rest, element)
		}
	}
	return append(first, rest...)
}

func withoutRepeats(texts []string) (unique []string) {
	seen := map[string]bool{}
	for _, text := range texts {
		if !seen[text] {
			seen[text] = true
			unique = append(unique, text)
		}
	}
	return unique
}
