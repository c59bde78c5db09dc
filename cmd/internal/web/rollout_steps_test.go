package web

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTheTurnThatUndoesARollback(t *testing.T) {
	for _, c := range []struct {
		name, journal, outcome string
		want                   int
	}{
		{"before its begin is journaled", "begin fail begin* replace fail", "", 4},
		{"while it runs", "begin fail begin* replace fail begin* replace", "", 4},
		{"after it has failed too", "begin fail begin* replace fail begin* replace fail", api.OutcomeNeedsOperator, 4},
		{"without a fail", "begin* replace begin* replace succeed", api.OutcomeRolledBack, 2},
	} {
		r := &api.Rollout{Kept: true, Outcome: c.outcome}
		for word := range strings.FieldsSeq(c.journal) {
			op := &api.Op{Kind: word}
			if word == "begin*" {
				op = &api.Op{Kind: api.OpBegin, Text: "rollback"}
			}
			r.Journal = append(r.Journal, op)
		}
		require.Equal(t, c.want, turnToUndo(r, r.Journal), c.name)
	}
}
