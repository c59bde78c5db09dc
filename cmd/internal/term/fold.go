package term

import (
	"fmt"
	"slices"
	"strings"
)

// Row is a line of a list that may be longer than the screen.
type Row struct {
	Text  string
	State string // hidden rows are counted by it
	Done  bool   // it needs no attention; other rows are shown first
}

// Fold returns the rows as at most room lines. If rows are hidden, the last line counts them.
func Fold(rows []Row, room int) string {
	var out strings.Builder
	if len(rows) <= room {
		for _, r := range rows {
			out.WriteString(r.Text + "\n")
		}
		return out.String()
	}
	var pending, done []int // indexes of rows
	for i, r := range rows {
		if r.Done {
			done = append(done, i)
		} else {
			pending = append(pending, i)
		}
	}
	// Pending rows get the room first, but the rows that are shown keep their order.
	order := slices.Concat(pending, done)
	shown := slices.Sorted(slices.Values(order[:max(room-1, 0)]))
	for _, i := range shown {
		out.WriteString(rows[i].Text + "\n")
	}
	var states []string
	count := map[string]int{}
	for _, i := range order[len(shown):] {
		state := rows[i].State
		count[state]++
		if count[state] == 1 {
			states = append(states, state)
		}
	}
	for i, s := range states {
		states[i] = fmt.Sprintf("%d %s", count[s], s)
	}
	fmt.Fprintf(&out, "  … and %s\n", strings.Join(states, ", "))
	return out.String()
}
