package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// volumeText describes the change of a volume's row. Either side may be nil. The usual beginning of a volume, on the
// node of its first task, isn't worth a line.
func volumeText(v state.View, before, after *api.Volume) string {
	if after == nil {
		return "* " + volumeLabel(before) + ": forgotten"
	}
	var lines []string
	if text := operationText(v, before.GetOperation(), after.Operation); text != "" {
		lines = append(lines, fmt.Sprintf("* %s: %s", after.Id, text))
	}
	switch was, is := condition(before), condition(after); {
	case before == nil && (is != "" || after.Exists), before != nil && volumeLabel(before) != volumeLabel(after),
		before != nil && before.NodeId != after.NodeId, was != is:
		lines = append(lines, fmt.Sprintf("* %s: %s", volumeLabel(after), cmp.Or(is, "current")))
	}
	return strings.Join(lines, "\n")
}

func volumeLabel(row *api.Volume) string {
	if row.Generation == 0 {
		return fmt.Sprintf("%s on %s", row.Id, row.NodeName)
	}
	return fmt.Sprintf("%s@%d on %s", row.Id, row.Generation, row.NodeName)
}

// condition returns what keeps tasks from using a row, or "".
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

func operationText(v state.View, before, after *api.VolumeOperation) string {
	if after == nil {
		return ""
	}
	text := after.Kind
	if volumeop.Of(after).Transfers {
		text += " to " + cmp.Or(v.Node(after.Target).GetName(), after.Target)
	}
	switch same := before.GetId() == after.Id; {
	case same && before.Outcome != after.Outcome:
		if text += " " + after.Outcome; after.Stopped.AsDuration() > 0 {
			text += fmt.Sprintf(" (stopped for %s)", after.Stopped.AsDuration())
		}
		return strings.TrimSuffix(text+": "+phrase.Reason(after), ": ")
	case after.Outcome != "":
	case after.Wait != nil && phrase.Reason(after.Wait) != phrase.Reason(before.GetWait()):
		return fmt.Sprintf("%s: %s: %s", text, after.Step, phrase.Reason(after.Wait))
	case !same || before.Step != after.Step:
		return text + ": " + after.Step
	}
	return ""
}

// ShowVolumes returns the rows of all volumes, as text.
func (w *World) ShowVolumes() string {
	v := w.State.View()
	var out strings.Builder
	for _, row := range v.Volumes() {
		facts := []string{condition(row)}
		for _, f := range []struct {
			holds bool
			text  string
		}{
			{row.Kind != api.VolumeManaged, row.Kind}, {!row.Exists, "not created yet"}, {row.PerNode, "per node"},
			{row.Adopted, "adopted"}, {v.Node(row.NodeId) == nil, "its node was removed"},
			{row.Busy(), operationText(v, nil, row.Operation)},
			{len(row.Slots) > 0, "of " + strings.Join(row.Slots, " ")},
		} {
			if f.holds {
				facts = append(facts, f.text)
			}
		}
		facts = slices.DeleteFunc(facts, func(f string) bool { return f == "" })
		fmt.Fprintln(&out, strings.TrimSuffix(volumeLabel(row)+": "+strings.Join(facts, ", "), ": "))
	}
	return out.String()
}
