package verdict_test

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/span"
)

func TestEveryVerdictHasAnEntry(t *testing.T) {
	for _, health := range verdict.Healths {
		for _, change := range verdict.Changes {
			entry := verdict.Verdict{&api.HealthVerdict{State: health}, &api.ChangeVerdict{State: change}}.Entry()
			require.Contains(t, verdict.Table, entry, "%s, %s", health, change)
			isFine := health == api.HealthOK && change == api.ChangeNone
			require.Equal(t, isFine, entry.Tone == verdict.Good, "%s, %s", health, change)
		}
	}
}

func TestTheReferenceHasTheTable(t *testing.T) {
	colors := map[verdict.Tone]string{
		verdict.Good: "green", verdict.Busy: "blue", verdict.Warn: "amber", verdict.Bad: "red", verdict.Idle: "gray",
	}
	var rows strings.Builder
	for _, e := range verdict.Table {
		health, change := cmp.Or(inBackticks(e.Health), "any"), cmp.Or(inBackticks(e.Change), "any")
		causes := ""
		if e.Causes != nil {
			causes = " (" + inBackticks(strings.Join(e.Causes, "`, `")) + ")"
		}
		if e.Health != "" {
			health += causes
		} else {
			change += causes
		}
		fmt.Fprintf(&rows, "| %s | %s | %s | %s, %s | %s |\n",
			health, change, e.State, e.Badge, colors[e.Tone], doctorCell(e))
	}
	page, err := os.ReadFile("../../docs/reference/health.md")
	require.NoError(t, err)
	if !strings.Contains(string(page), "---|\n"+rows.String()+"\n") {
		t.Errorf("docs/reference/health.md needs these rows:\n%s", &rows)
	}
}

func inBackticks(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func doctorCell(e verdict.Entry) string {
	switch {
	case e.Tone == verdict.Good:
		return "nothing"
	case e.NoteFor == verdict.Forever:
		return "note"
	case e.NoteFor == 0:
		return "problem"
	}
	return "note, and a problem after " + span.Format(e.NoteFor)
}
