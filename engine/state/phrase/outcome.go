package phrase

import "orch/engine/api"

// Outcome returns the outcome of a rollout or a release as the rest of a sentence about it, such as "was rolled
// back". It is for errors and output, not for rows.
func Outcome(outcome string) string {
	switch outcome {
	case "":
		return "is in progress"
	case api.OutcomeSucceeded:
		return "succeeded"
	case api.OutcomeFailed:
		return "failed"
	case api.OutcomePaused:
		return "is paused"
	case api.OutcomeNeedsOperator:
		return "needs an operator"
	case api.OutcomeRolledBack:
		return "was rolled back"
	default:
		return "was " + outcome
	}
}

// FailedService returns the name of the service that the reason of a release blames, or "".
func FailedService(reason *api.Phrase) string {
	code := reason.GetCode()
	if (code == StepFailed("", nil).Code || code == CannotGoBack("", nil).Code) && len(reason.Args) == 1 {
		return reason.Args[0]
	}
	for _, part := range reason.GetParts() {
		if name := FailedService(part); name != "" {
			return name
		}
	}
	return ""
}
