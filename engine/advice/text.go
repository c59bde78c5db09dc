package advice

import (
	"strings"

	"orch/engine/api"
)

// Manual returns a step that is only text. A command in it that the state can refuse must have a placeholder.
func Manual(text string) *api.AdviceStep { return &api.AdviceStep{Effect: text} }

// If gives steps a condition that only the operator can check, such as "if it is gone for good", and returns them.
func If(condition string, steps ...*api.AdviceStep) []*api.AdviceStep {
	for _, s := range steps {
		s.Condition = strings.TrimSuffix(condition+" and "+s.Condition, " and ")
	}
	return steps
}

// Text returns steps as one sentence, with the commands in backticks. Adjacent steps share a condition.
func Text(steps ...*api.AdviceStep) string {
	var clauses []string
	var condition string // of the previous step
	for _, s := range steps {
		clause := action(s)
		if s.Condition != "" && s.Condition != condition {
			clause = s.Condition + ", " + clause
		}
		if s.AfterPrevious {
			clause = "then " + clause
		}
		clauses = append(clauses, clause)
		condition = s.Condition
	}
	return strings.Join(clauses, "; ")
}

func action(s *api.AdviceStep) string {
	switch {
	case s.Command == "":
		return s.Effect
	case s.Effect == "":
		return "run `" + s.Command + "`"
	}
	return "`" + s.Command + "` " + s.Effect
}

// listVolumes returns rows as "volume shop/data" or "volumes shop/data, shop/files".
func listVolumes(rows []*api.Volume) string {
	var ids []string
	for _, row := range rows {
		ids = append(ids, row.Id)
	}
	if len(ids) == 1 {
		return "volume " + ids[0]
	}
	return "volumes " + strings.Join(ids, ", ")
}
