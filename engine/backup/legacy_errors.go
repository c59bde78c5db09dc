// Legacy: up to 0.2.0, nodes report and leaders store the errors of runs and checks without a code.

package backup

import (
	"strings"

	"orch/engine/api"
)

// legacyErrorCode recognizes the errors that this package tells apart by the wording of those releases.
func legacyErrorCode(text string) string {
	switch {
	case strings.Contains(text, "the repository has lost its config or its keys"):
		return api.BackupErrorKeyless
	case strings.Contains(text, "the repository is damaged"):
		return api.BackupErrorDamaged
	}
	return api.BackupErrorOther
}
