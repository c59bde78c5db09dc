package apiconnect

import (
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// ReasonOf returns the value of api.ReasonHeader in the error of a request, or "" if it has none.
func ReasonOf(err error) string {
	if refusal, ok := errors.AsType[*connect.Error](err); ok {
		return refusal.Meta().Get(api.ReasonHeader)
	}
	return ""
}
