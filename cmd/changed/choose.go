package main

import (
	"fmt"
	"slices"
)

// A choice is a part that has to run.
type choice struct {
	*part
	files []string // the changed files that call for it; at least one
}

func (c choice) reason() string {
	if len(c.files) == 1 {
		return fmt.Sprintf("You changed %s.", c.files[0])
	}
	return fmt.Sprintf("You changed %s and %d more.", c.files[0], len(c.files)-1)
}

// choose returns the parts that changes call for, in their given order.
func choose(parts []*part, changes []change) []choice {
	var chosen []choice
	runsWhole := map[string]bool{} // by target
	for _, p := range parts {
		var files []string
		for _, c := range changes {
			if p.isAffectedBy(c) {
				files = append(files, c.path)
			}
		}
		if len(files) == 0 {
			continue
		}
		chosen = append(chosen, choice{part: p, files: files})
		if p.isWhole() {
			runsWhole[p.Target] = true
		}
	}
	isIncludedInWhole := func(c choice) bool { return runsWhole[c.Target] && !c.isWhole() }
	return slices.DeleteFunc(chosen, isIncludedInWhole)
}

// merge returns one call for each target, because a second call would overwrite the logs in bin/TARGET.json.
func merge(chosen []choice) []call {
	var calls []call
	for _, c := range chosen {
		i := slices.IndexFunc(calls, func(earlier call) bool { return earlier.Target == c.Target })
		if i < 0 {
			calls = append(calls, c.call)
			continue
		}
		calls[i].Run = slices.Concat(calls[i].Run, c.Run)
	}
	return calls
}
