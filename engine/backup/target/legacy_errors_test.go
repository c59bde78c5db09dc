package target

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api/repository"
	"orch/internal/restic"
)

type answeredError struct{ text, code string }

func (e answeredError) Error() string     { return e.text }
func (e answeredError) ErrorCode() string { return e.code }

func TestOldAndNewAgentsReportTheSameKindOfError(t *testing.T) {
	for oldText, err := range map[string]error{
		"the repository was written with another recovery key": restic.ErrWrongPassword,
		"restic is not installed":                              restic.ErrMissing,
		"the target's folder doesn't exist":                    restic.ErrNoFolder,
		"there is no repository":                               restic.ErrNoRepository,
		"the repository doesn't have this backup":              restic.ErrNoSnapshot,
		"signal: killed":                                       errors.New("signal: killed"),
	} {
		code := repository.ErrorCode(fmt.Errorf("cannot read: %w", err))
		require.Equal(t, code, errorCode(answeredError{text: oldText}))
		require.Equal(t, code, errorCode(answeredError{text: "any wording", code: code}))
	}
}
