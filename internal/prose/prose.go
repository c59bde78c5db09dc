// Package prose writes lists for sentences. Its functions are pure.
package prose

import (
	"fmt"
	"strings"
)

// List returns "a, b and c".
func List(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

// First returns "a, b, c" for up to n words, and "a, b, c and 2 more" for a longer list.
func First(n int, words []string) string {
	if len(words) > n {
		return fmt.Sprintf("%s and %d more", strings.Join(words[:n], ", "), len(words)-n)
	}
	return strings.Join(words, ", ")
}

// FirstFew lists some names, and counts the rest.
func FirstFew(names []string) string {
	const shown = 3
	if len(names) > shown+1 {
		return First(shown, names)
	}
	return List(names)
}
