// Legacy: agents up to 0.2.0 answer the test of a target with an error that has no code.

package target

import (
	"strings"

	"orch/engine/api"
)

// legacyErrorCode recognizes an error by the wording of those releases.
func legacyErrorCode(text string) string {
	switch {
	case strings.Contains(text, "the repository was written with another recovery key"):
		return api.BackupErrorWrongPassword
	case strings.Contains(text, "restic is not installed"):
		return api.BackupErrorNoRestic
	case strings.Contains(text, "the target's folder doesn't exist"):
		return api.BackupErrorNoFolder
	case strings.Contains(text, "there is no repository"):
		return api.BackupErrorNoRepository
	case strings.Contains(text, "the repository doesn't have this backup"):
		return api.BackupErrorNoSnapshot
	}
	return api.BackupErrorOther
}
