package clusterapi

import (
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/membership/enroll"
	"orch/engine/state"
)

// invalid returns an error with the code InvalidArgument.
func invalid(format string, args ...any) error {
	return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf(format, args...))
}

// blocked returns the error for a request that the cluster's present state doesn't allow.
func blocked(format string, args ...any) error {
	return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(format, args...))
}

// draftError returns an error of package draft with the code that clients act on.
func (s *Server) draftError(err error) error {
	var missing *draft.Missing
	var refusal *draft.Error
	switch {
	case errors.As(err, &missing):
		return notFound(s.Store.View(), missing.Noun, missing.Name)
	case errors.Is(err, draft.ErrEvaluator):
		return s.engineFailure(err)
	case errors.As(err, &refusal):
		codes := map[draft.Kind]connect.Code{
			draft.Invalid: connect.CodeInvalidArgument, draft.NotFound: connect.CodeNotFound,
			draft.Blocked: connect.CodeFailedPrecondition, draft.Stale: connect.CodeAborted,
			draft.Internal: connect.CodeInternal,
		}
		return connect.NewError(codes[refusal.Kind], refusal.Err)
	}
	return err
}

// engineFailure returns the error for a failure of this engine. Nothing was changed; if another engine may
// succeed, the error says to retry.
func (s *Server) engineFailure(err error) error {
	name := s.Store.View().Node(s.NodeID).GetName()
	// err continues the sentence: engine "n1" cannot evaluate playbooks.
	out := connect.NewError(connect.CodeInternal, fmt.Errorf("engine %q %w", name, err))
	if s.Engines.Failed(err) {
		out.Meta().Set(api.ReasonHeader, api.ReasonAgain)
	}
	return out
}

// refusalCodes has the codes that clients act on.
var refusalCodes = map[state.RefusalKind]connect.Code{
	state.Invalid: connect.CodeInvalidArgument, state.Stale: connect.CodeAborted,
	state.NotFound: connect.CodeNotFound, state.InUse: connect.CodeFailedPrecondition,
}

// refusedOrUnavailable is like withRefusalCode, but reports other errors as an unavailable cluster.
func refusedOrUnavailable(err error) error {
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return err // it comes from a check of the caller's rights, and has its code already
	}
	if refusal, ok := errors.AsType[*state.Refusal](err); ok {
		return connect.NewError(refusalCodes[refusal.Kind], err)
	}
	return enroll.Unavailable(err)
}

// withAdvice adds to the refusal of a request about volumes or backups what the operator can do instead.
func withAdvice(v state.View, err error) error { return advice.On(v, time.Now()).Complete(err) }

// withRefusalCode gives a refusal the code that clients act on. It returns other errors, and nil, as they are.
func withRefusalCode(err error) error {
	if refusal, ok := errors.AsType[*state.Refusal](err); ok {
		return connect.NewError(refusalCodes[refusal.Kind], err)
	}
	return err
}
