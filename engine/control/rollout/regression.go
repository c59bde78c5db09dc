package rollout

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// RegressionText describes a mark on a release, without the name of its service.
func RegressionText(release *api.Release, mark *api.Regression) string {
	newTasks, oldTasks := "the new version has", "the old one"
	if IsRestart(release) {
		newTasks, oldTasks = "the restarted tasks have", "the earlier ones"
	}
	text := fmt.Sprintf("%s failed %d of %d requests", newTasks, mark.Failed, mark.Requests)
	if mark.OldRequests > 0 {
		text += fmt.Sprintf(", and %s %d of %d", oldTasks, mark.OldFailed, mark.OldRequests)
	}
	if mark.LastFailure != "" {
		text += ": " + mark.LastFailure
	}
	return text
}

// RegressionTexts describes all marks on a release.
func RegressionTexts(release *api.Release) (texts []string) {
	for _, mark := range release.Regressions {
		texts = append(texts, mark.Service+": "+RegressionText(release, mark))
	}
	return texts
}

// IsRestart reports whether a release, which may be nil, only restarts a service. To its operator, the tasks that it
// starts are no new version.
func IsRestart(release *api.Release) bool {
	return phrase.CauseOf(release).GetCode() == phrase.Restart("").Code
}
