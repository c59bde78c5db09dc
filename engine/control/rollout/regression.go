package rollout

import (
	"fmt"

	"orch/engine/api"
)

// RegressionText describes a mark on a release, without the name of its service.
func RegressionText(mark *api.Regression) string {
	text := fmt.Sprintf("the new version has failed %d of %d requests", mark.Failed, mark.Requests)
	if mark.OldRequests > 0 {
		text += fmt.Sprintf(", and the old one %d of %d", mark.OldFailed, mark.OldRequests)
	}
	if mark.LastFailure != "" {
		text += ": " + mark.LastFailure
	}
	return text
}

// RegressionTexts describes all marks on a release.
func RegressionTexts(release *api.Release) (texts []string) {
	for _, mark := range release.Regressions {
		texts = append(texts, mark.Service+": "+RegressionText(mark))
	}
	return texts
}
