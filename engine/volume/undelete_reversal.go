package volume

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// replacers names what has replaced a copy, by the code of its reason to be in the trash.
var replacers = map[string]string{
	phrase.MovedTo("").Code:          "move",
	phrase.ReplacedByImport.Code:     "import",
	phrase.ReplacedByRestore.Code:    "restore",
	phrase.Orphaned.Code:             "recovery",
	phrase.TrashReplaced(0, "").Code: "undelete",
}

// Reversal returns a sentence about the operation that an undelete reverses, or "" if no operation has replaced its
// copies. v is the state before the undelete, and changed has the rows as they are after it.
func Reversal(v state.View, changed []*api.Volume) string {
	var replaced []*api.VolumeTrash
	for _, row := range filter(changed, isLive) {
		if trash := v.Volume(row.Key()).GetTrash(); trash.GetOperation() != "" {
			replaced = append(replaced, trash)
		}
	}
	if len(replaced) == 0 {
		return ""
	}
	// Recoveries that are reversed together have different times, and the first one drops the most.
	first := slices.MinFunc(replaced, func(a, b *api.VolumeTrash) int { return a.At.AsTime().Compare(b.At.AsTime()) })
	noun, isKnown := replacers[first.ReasonPhrase.GetCode()]
	if !isKnown {
		noun = "operation"
	}
	reversal := fmt.Sprintf("This reverses the %s of %s", noun, first.At.AsTime().UTC().Format(time.DateTime+" MST"))
	if !slices.ContainsFunc(changed, (*api.Volume).InTrash) {
		return reversal + "." // the newer data is no longer in use
	}
	return reversal + ", so what was written since then goes to the trash."
}
