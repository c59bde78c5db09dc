package traffic

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

var switchedAt = time.Unix(1e9, 0)

// sketched returns a timeline with one character for each ten seconds. The comparison begins at "|".
func sketched(sketch string) (l Timeline) {
	tallies := map[rune]Tally{
		'.': {Served: 1}, 'x': {Failed: 1}, 'h': {Hanging: 1}, 'w': {Waiting: 1}, 'a': {Abandoned: 1}, 's': {Slow: 1},
		'O': {Served: 20}, 'X': {Failed: 20},
	}
	before, after, _ := strings.Cut(sketch, "|")
	for i, c := range before + after {
		if tally, ok := tallies[c]; ok {
			l = append(l, Moment{switchedAt.Add(time.Duration(i-len(before)) * 10 * time.Second), tally})
		}
	}
	return l
}

func TestJudge(t *testing.T) {
	const sound = ""
	for _, c := range []struct {
		name         string
		method       Method
		old, current string
		want         string
	}{
		{"no requests", WithBaseline, "|", "|", sound},
		{"too few failures", WithBaseline, "|", "|xxxx", api.FindingSuspicious},
		{"idle old version", WithBaseline, "|", "|xxxxx", api.FindingBroken},
		{"all at once", WithBaseline, "...|", "|X", api.FindingBroken},
		{"failures of earlier steps", SideBySide, "..|..", "xxx|xx", api.FindingBroken},
		{"old version failed too", WithBaseline, "xxx|", "|xxxxxxxxxxxx", sound},
		{"old version had recovered", WithBaseline, "XXXX..........|", "|xxxxxxxxxx", api.FindingBroken},
		{"outage of both", SideBySide, "OOO|XXO", "|xX", sound},
		{"bad luck", SideBySide, "x.x..x.x..x.x..|", "|xxxxx", api.FindingSuspicious},
		{"usual burst", WithBaseline, "X..............................|", "|X", api.FindingSuspicious},
		{"first burst", WithBaseline, "OOOO|", "|OXO", api.FindingSuspicious},
		{"screening doesn't wait", Screening, "OOOO|", "|OXO", api.FindingWorse},
		{"lasting failures", WithBaseline, "OOOO|", "|OXOXOX", api.FindingWorse},
		{"hangs", WithBaseline, "...|", "|hhhhh", api.FindingBroken},
		{"may yet hang", SideBySide, "|OOOOO", "|wwwww", api.FindingSuspicious},
		{"long polls", WithBaseline, "sasasasa|", "|ahahahahahah", sound},
		{"long polls hide no errors", WithBaseline, "sasasasa|", "|xxxxx", api.FindingBroken},
		{"recheck clears", Recheck, "OOOO|.", ".xx|.", sound},
		{"recheck confirms", Recheck, "OOOO|.", ".xx|x", api.FindingSuspicious},
		{"recheck without requests", Recheck, "OOOO|", ".xx|", api.FindingSuspicious},
		{"recheck after a second burst", Recheck, "X" + strings.Repeat(".", 50) + "|", "XOX|", api.FindingUnproven},
		{"burst ends in the recheck", Recheck, "OOOO|", "OX|XOO", sound},
		{"recheck finds an outage", Recheck, "OOOO|x", ".xx|x", api.FindingBothFailing},
		{"recheck with sticky clients", Recheck, "OOOO|", "OOX|XX", api.FindingWorse},
	} {
		q := Question{Method: c.method, Since: switchedAt, Margin: 0.01}
		current, old := Version{"new": sketched(c.current)}, Version{"old": sketched(c.old)}
		if got := Judge(q, current, old).Finding; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		q.Margin = 1
		require.False(t, Judge(q, current, old).IsBad(), "%s: a margin of 1 ignores errors", c.name)
	}
}

func TestJudgeNamesABrokenTask(t *testing.T) {
	q := Question{Method: WithBaseline, Since: switchedAt}
	current := Version{"1": sketched("|.........."), "2": sketched("|xxxxxxxxxx")}
	got := Judge(q, current, nil)
	require.Equal(t, api.FindingWorse, got.Finding)
	require.Equal(t, []string{"2"}, got.Tasks)

	current["1"] = sketched("OO|xxxxxxxxxx")
	require.Empty(t, Judge(q, current, nil).Tasks, "all tasks have begun to fail")
}

// While half of all requests fail, one of the tasks may well fail ten in a row.
func TestAnUnluckyTaskIsNotBlamedForAnOutageOfBothVersions(t *testing.T) {
	current := Version{"1": sketched("|x..x..x..x"), "2": sketched("|xxxxxxxxxx"), "3": sketched("|.x..x..x..")}
	old := Version{"4": sketched("OOOOOOOO|x.x.x.x.x."), "5": sketched("OOOOOOOO|.x.x.x.x.x")}
	require.Equal(t, api.FindingBothFailing, Judge(Question{Method: Recheck, Since: switchedAt}, current, old).Finding)
	require.False(t, Judge(Question{Method: SideBySide, Since: switchedAt}, current, old).IsBad())
}

func TestSilentNodeExcusesOnlyUnansweredRequests(t *testing.T) {
	v := Version{"1": sketched("hax.| h")}
	v.ExcuseUnreachable("1", switchedAt)
	require.Equal(t, Tally{Served: 1, Failed: 1, Hanging: 1}, v.Timeline().Sum())
}

func TestFailuresThatGoOnAreNoBurst(t *testing.T) {
	var current Timeline
	for second := range 7 {
		at := switchedAt.Add(time.Duration(second) * time.Second)
		current = append(current, Moment{at, Tally{Served: 5, Failed: 5}})
	}
	old := Version{"old": sketched("OOOO|")}
	require.False(t, Review(Version{"new": current[:4]}, old).IsBad())
	require.True(t, Review(Version{"new": current}, old).IsBad())
}

func TestFailuresEnd(t *testing.T) {
	for sketch, want := range map[string]bool{
		"|XXXO": true, "|XXX...": false, "|OxOxOxO": false, "|XOOX": false, "|OOO": false, "|XXOOh": false,
	} {
		_, haveEnded := Version{"web.1": sketched(sketch)}.FailuresEndedAt()
		require.Equal(t, want, haveEnded, sketch)
	}
}
