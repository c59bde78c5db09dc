package repository

import (
	"errors"

	"orch/engine/api"
	"orch/internal/restic"
)

// ErrorCode returns the value of BackupWork.error_code for an error, which must not be nil.
func ErrorCode(err error) string {
	switch {
	case errors.Is(err, restic.ErrKeyless):
		return api.BackupErrorKeyless
	case errors.Is(err, restic.ErrDamaged):
		return api.BackupErrorDamaged
	case errors.Is(err, restic.ErrWrongPassword):
		return api.BackupErrorWrongPassword
	case errors.Is(err, restic.ErrMissing):
		return api.BackupErrorNoRestic
	case errors.Is(err, restic.ErrNoFolder):
		return api.BackupErrorNoFolder
	case errors.Is(err, restic.ErrNoRepository):
		return api.BackupErrorNoRepository
	case errors.Is(err, restic.ErrNoSnapshot):
		return api.BackupErrorNoSnapshot
	}
	return api.BackupErrorOther
}
