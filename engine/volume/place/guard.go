package place

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// checkNoDataIsIgnored returns a wait if the task could start empty on a node although an unclaimed copy elsewhere has
// data, or nil. It runs when the search has chosen a node, and again after scheduling, when the earlier tasks of the
// pass have got their copies.
func (s *search) checkNoDataIsIgnored(node string) *api.Phrase {
	for _, c := range s.candidates {
		var wait *api.Phrase
		if chosen := rowOn(c.binding, node); chosen != nil {
			wait = s.checkChosenCopy(c.volume, chosen)
		} else {
			wait = s.checkEmptyStart(c.volume, node)
		}
		if wait != nil {
			return wait
		}
	}
	return nil
}

// checkEmptyStart is for a volume of which the search has found no data on a node. Since then, this pass may have given
// a copy on another node to a task. The next pass will see that, and send this task there.
func (s *search) checkEmptyStart(vol *taskVolume, node string) *api.Phrase {
	withData, _ := s.unclaimedCopies(vol)
	if len(withData) > 0 && rowOn(withData, node) == nil {
		return phrase.AwaitsCopy(vol.Name)
	}
	return nil
}

// checkChosenCopy has an operator choose if the slot is new to a copy that may be empty, while another one has data.
func (s *search) checkChosenCopy(vol *taskVolume, chosen *api.Volume) *api.Phrase {
	if listsSlot(chosen, s.task.dataSlot) || s.dataIn(chosen) == confirmedData {
		return nil
	}
	withData, _ := s.unclaimedCopies(vol)
	others := filter(withData, func(row *api.Volume) bool {
		if row.NodeId == chosen.NodeId {
			return false
		}
		// While a writer runs, Written stays set however often the node finds the copy empty, so it is no sign of data.
		// Once the writer has ended, the node's next report settles the matter.
		return s.dataIn(row) >= assumedData || (row.Written && !s.view.HasStartedWriter(row))
	})
	if len(others) == 0 {
		return nil
	}
	return s.awaitChoice(append(others, chosen), phrase.VolumeAmbiguous)
}
