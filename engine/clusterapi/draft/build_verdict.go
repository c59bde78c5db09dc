package draft

import (
	"orch/engine/api"
	"orch/engine/state"
)

// A verdict says how an image fared when a stack last deployed it.
type verdict int

const (
	untried  verdict = iota
	worked           // its release succeeded
	rejected         // its release failed, or an operator rolled it back
)

// verdicts are by the id of the image.
type verdicts map[string]verdict

// verdictsOf returns the verdicts of a stack's kept releases. A failed release only counts against the images that it
// introduced.
func verdictsOf(v state.View, stack string) verdicts {
	all := verdicts{}
	stable := state.ImageSet{} // of the last release so far that has succeeded
	for _, r := range v.Releases(stack) {
		images := state.ImageSet{}
		images.Add(r.GetSpec().GetServices()...)
		switch r.Outcome {
		case "", api.OutcomeSuperseded:
			continue // it hasn't shown whether its images work
		case api.OutcomeSucceeded:
			if isRollbackRelease(r) {
				// The operator has left these images. Those that the rollback still has are cleared below.
				for id := range stable {
					all[id] = rejected
				}
			}
			for id := range images {
				all[id] = worked
			}
			stable = images
		default: // it has failed or was rolled back
			for id := range images {
				if !stable[id] {
					all[id] = rejected
				}
			}
		}
	}
	return all
}
