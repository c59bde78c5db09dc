package volume

import (
	"errors"

	"orch/engine/api"
)

// Situation is a reason for a refusal that another command may resolve.
type Situation int

// The situations. Package advice has the steps for each.
const (
	NothingToAbandon Situation = iota // the row isn't lost
	NothingToRecover                  // the row isn't lost
	Lost                              // the row is missing, or its node is down or was removed
	Trashed                           // all copies of the row's volume are in the trash
	NotTrashed                        // the request is for a copy in the trash, but the row is not there
	NoBackup                          // the subject has none yet
	HoldsUpRecovery                   // the row is lost and has no backup, and tasks need it with the one to recover
	AwaitsPromotion                   // a release is in the way, and waits until the subject is promoted
	AwaitsRollout                     // a release is in the way, and the subject's rollout can be aborted
	AwaitsOperation                   // the row's operation is in the way, and can be cancelled
	HasOnlyBackup                     // the row is a lost replica, and no peer is left that could fill it
)

// Refusal is a refusal whose text leaves out the next step. The state could refuse that step too, so package advice
// tries it first.
type Refusal struct {
	Err       error
	Situation Situation
	Row       *api.Volume // nil if there is a Subject
	Subject   string      // of the backup with NoBackup, or else the id of a service
}

func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r *Refusal) Unwrap() error { return r.Err }

// Refuse returns err as a Refusal that is about a row.
func (s Situation) Refuse(row *api.Volume, err error) error {
	return &Refusal{Err: err, Situation: s, Row: row}
}

// Reword returns err in the place of cause, and keeps the situation if cause has one.
func Reword(cause, err error) error {
	r, ok := errors.AsType[*Refusal](cause)
	if !ok {
		return err
	}
	reworded := *r
	reworded.Err = err
	return &reworded
}
