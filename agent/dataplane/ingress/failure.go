package ingress

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"orch/engine/api"
)

// failure is the reason why a task gave no usable response.
type failure struct {
	task    string
	problem string // what the task did, to follow its name in a message
	status  int    // for the client
	kind    failureKind
}

// failureKind says how far an attempt got, which decides whether there can be another one.
type failureKind uint8

const (
	// noResponse: the task may have seen the request, but has closed the connection. Only a safe one is retried.
	noResponse failureKind = iota
	// noConnection: the task has seen nothing, and may be about to listen. Any request is retried, and may be held.
	noConnection
	// noHandshake: the task has seen nothing. Any request goes to another one, but waiting wouldn't help.
	noHandshake
	// badResponse: the response is invalid, incomplete or overdue. No request is retried.
	badResponse
)

// wasReached reports whether the task may have seen the request.
func (f *failure) wasReached() bool { return f.kind != noConnection && f.kind != noHandshake }

// Error implements error.
func (f *failure) Error() string { return fmt.Sprintf("task %q %s", f.task, f.problem) }

// broken returns the failure of a task whose response isn't valid HTTP.
func broken(task, problem string) *failure {
	return &failure{task: task, problem: problem, status: http.StatusBadGateway, kind: badResponse}
}

// unreachable returns the failure of a task that can't be connected to.
func unreachable(target *api.Target, err error) *failure {
	if handshake, ok := errors.AsType[handshakeError](err); ok {
		return handshake.failure(target.TaskId)
	}
	why := "connection failed"
	errno := errnoText(err)
	switch {
	case errno != err.Error(): // err wraps an error number, whose message reveals no addresses
		why = errno
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		why = "connection timed out"
	}
	return &failure{
		task: target.TaskId, problem: "cannot be reached: " + why, status: http.StatusBadGateway, kind: noConnection,
	}
}

// unanswered returns the failure of a task that may have seen the request, but sent nothing.
func unanswered(task, problem string) *failure {
	return &failure{task: task, problem: problem, status: http.StatusBadGateway, kind: noResponse}
}

// overdue returns the failure of a task that exceeded a limit.
func overdue(task string) *failure {
	return &failure{task: task, problem: "did not answer in time", status: http.StatusGatewayTimeout, kind: badResponse}
}

// statusOf returns the status code for a client whose request failed.
func statusOf(err error) int {
	var refused *refusal
	var failed *failure
	var inner *translatorError
	switch {
	case errors.As(err, &inner):
		return inner.status
	case errors.As(err, &refused):
		return refused.status
	case errors.As(err, &failed):
		return failed.status
	case errors.Is(err, errNoTask):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadGateway
}
