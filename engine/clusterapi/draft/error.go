package draft

import (
	"errors"
	"fmt"

	"orch/engine/api"
)

// Kind is the reason why there is no draft.
type Kind int

// The kinds of an Error.
const (
	Invalid  Kind = iota + 1 // the playbook or the change is wrong
	NotFound                 // it names a release that isn't kept
	Blocked                  // something else in the cluster has to change first
	Stale                    // the plan that it carries out no longer holds
	Internal                 // the engine could not seal a secret
)

// Error says why there is no draft, in words for operators.
type Error struct {
	Kind Kind
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// Missing is the error for a stack or service that doesn't exist.
type Missing struct{ Noun, Name string }

func (m *Missing) Error() string { return fmt.Sprintf("there is no %s %q", m.Noun, m.Name) }

// ErrEvaluator is wrapped by errors that are a failure of this engine's Evaluator, not of the playbook.
var ErrEvaluator = errors.New("cannot evaluate playbooks")

// refusal gives an error its kind. Without an error, it returns nil.
func refusal(kind Kind, err error) error {
	if err == nil {
		return nil
	}
	return &Error{kind, err}
}

func invalid(format string, args ...any) error { return refusal(Invalid, fmt.Errorf(format, args...)) }

// invalidService is like invalid, with the place of a service.
func invalidService(svc *api.ServiceSpec, format string, args ...any) error {
	if svc.Origin == "" {
		return invalid(format, args...)
	}
	return invalid("%s: %s", svc.Origin, fmt.Sprintf(format, args...))
}
