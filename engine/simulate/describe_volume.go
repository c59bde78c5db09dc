package simulate

import (
	"cmp"
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// volumeText describes the change of a volume's row. Either side may be nil.
func volumeText(v state.View, before, after *api.Volume) string {
	if after == nil {
		return "* " + volumeLabel(before) + ": forgotten"
	}
	var lines []string
	if text := operationText(v, before.GetOperation(), after.Operation); text != "" {
		lines = append(lines, fmt.Sprintf("* %s: %s", after.Id, text))
	}
	if isNotable(before, after) {
		lines = append(lines, fmt.Sprintf("* %s: %s", volumeLabel(after), cmp.Or(condition(after), "current")))
	}
	return strings.Join(lines, "\n")
}

// isNotable reports whether the change of a row is worth a line, apart from its operation.
func isNotable(before, after *api.Volume) bool {
	if condition(before) != condition(after) {
		return true
	}
	if before == nil {
		return after.Exists // usually the row comes first, and its first task creates the volume
	}
	return volumeLabel(before) != volumeLabel(after) || before.NodeId != after.NodeId
}

func volumeLabel(row *api.Volume) string {
	if row.Generation == 0 {
		return fmt.Sprintf("%s on %s", row.Id, row.NodeName)
	}
	return fmt.Sprintf("%s@%d on %s", row.Id, row.Generation, row.NodeName)
}

// condition returns what keeps tasks from using a row, or "". The row may be nil.
func condition(row *api.Volume) string {
	switch {
	case row.GetTrash().GetPurge():
		return "to be purged"
	case row.InTrash():
		return strings.TrimSuffix("in the trash: "+phrase.Reason(row.Trash), ": ")
	case row.GetMissing():
		return "missing"
	case row.GetUnowned():
		return "unowned"
	}
	return ""
}

// operationText describes that an operation has ended, waits for a new reason or has entered a step, or returns "".
func operationText(v state.View, before, after *api.VolumeOperation) string {
	if after == nil {
		return ""
	}
	text := after.Kind
	if volumeop.Of(after).Transfers {
		text += " to " + cmp.Or(v.Node(after.Target).GetName(), after.Target)
	}
	isSameOperation := before.GetId() == after.Id
	switch {
	case isSameOperation && before.Outcome != after.Outcome:
		text += " " + after.Outcome
		if after.Stopped.AsDuration() > 0 {
			text += fmt.Sprintf(" (stopped for %s)", after.Stopped.AsDuration())
		}
		return strings.TrimSuffix(text+": "+phrase.Reason(after), ": ")
	case after.Outcome != "":
		return "" // it had ended before
	case after.Wait != nil && phrase.Reason(after.Wait) != phrase.Reason(before.GetWait()):
		return fmt.Sprintf("%s: %s: %s", text, after.Step, phrase.Reason(after.Wait))
	case !isSameOperation || before.Step != after.Step:
		return text + ": " + after.Step
	}
	return ""
}
