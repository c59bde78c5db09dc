package render

import (
	"fmt"
	"testing"

	"orch/engine/api"
)

func TestQuorum(t *testing.T) {
	for _, c := range []struct {
		states string // of the engines: v votes, j joins, u can't be reached, w can't write, l is leaving
		want   string
	}{
		{"v", "1 engine: 0 of 1 may fail; add two, so that 1 may"},
		{"vj", "2 engines: 0 of 2 may fail; add one, so that 1 may"},
		{"vvv", "3 engines: 1 of 3 may fail"},
		{"vvvl", "3 engines: 1 of 3 may fail"},
		{"vvu", "3 engines: 1 of 3 may fail, and n2 can't be reached, so no other may"},
		{"vvw", "3 engines: 1 of 3 may fail, and n2 can't write to the log, so no other may"},
		{"vvvv", "4 engines: 1 of 4 may fail; add one, so that 2 may"},
		{"vvvvv", "5 engines: 2 of 5 may fail"},
	} {
		var all []*api.EngineStatus
		states := map[rune]string{'v': "voter", 'j': "joining", 'u': "unreachable", 'w': "voter"}
		for i, s := range c.states {
			e := &api.EngineStatus{Name: fmt.Sprint("n", i), State: states[s], CannotWrite: s == 'w'}
			if s == 'l' {
				e.Name = ""
			}
			all = append(all, e)
		}
		if got := Quorum(all); got != c.want {
			t.Errorf("%s: %q, want %q", c.states, got, c.want)
		}
	}
}
