package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/internal/span"
)

// Counted returns a number with its noun: "1 task", "2 tasks".
func Counted(n int, noun string) string { return fmt.Sprintf("%d %s", n, Plural(n, noun)) }

// Plural returns the noun in the form that fits n.
func Plural(n int, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// Ago returns the time since t in its largest unit: "5s", "3m", "2h", "4d"; "" if t is nil.
func Ago(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return span.Coarse(time.Since(t.AsTime()))
}

// ShortID returns the first 12 characters of a hash or an id, for tables.
func ShortID(id string) string {
	if len(id) > 12 {
		return id[:12]
	}
	return id
}

// CompareIDs compares ids with their numbers as numbers: "web.2" is before "web.10".
func CompareIDs(a, b string) int {
	for a != "" && b != "" {
		da, db := digits(a), digits(b)
		if da > 0 && db > 0 {
			x, y := strings.TrimLeft(a[:da], "0"), strings.TrimLeft(b[:db], "0")
			if len(x) != len(y) {
				return len(x) - len(y)
			}
			if c := strings.Compare(x, y); c != 0 {
				return c
			}
			a, b = a[da:], b[db:]
			continue
		}
		if a[0] != b[0] {
			return int(a[0]) - int(b[0])
		}
		a, b = a[1:], b[1:]
	}
	return len(a) - len(b)
}

// digits returns how many digits s starts with.
func digits(s string) int {
	n := 0
	for n < len(s) && s[n] >= '0' && s[n] <= '9' {
		n++
	}
	return n
}

// Texts returns the text of each element, such as its name.
func Texts[T any](all []T, text func(T) string) (texts []string) {
	for _, x := range all {
		texts = append(texts, text(x))
	}
	return texts
}

// First returns the first element that meets a condition, or nil.
func First[T any](all []*T, is func(*T) bool) *T {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return nil
}
