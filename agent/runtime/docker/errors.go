package docker

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/client"
)

// orShutdown returns err, or that the daemon is unavailable if it is shutting down: it then accepts no connections, but
// still answers on open ones, with errors of all kinds that aren't the task's fault.
func (r *Runtime) orShutdown(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, dialError := r.docker().Dialer()(ctx)
	if errors.Is(dialError, syscall.ECONNREFUSED) || errors.Is(dialError, syscall.ENOENT) {
		//lint:ignore ST1005 Docker is a name
		return fmt.Errorf("Docker does not answer at %s: it isn't running", r.docker().DaemonHost())
	}
	if dialError == nil {
		conn.Close()
	}
	return err
}

// contextEnds has the texts for calls that end with their context, which Go's client describes by their URL.
var contextEnds = map[error]string{
	context.DeadlineExceeded: "timed out waiting for Docker",
	context.Canceled:         "the call to Docker was canceled",
}

// plain rewords an error of Docker's client for operators.
func (r *Runtime) plain(err error) error {
	if err == nil {
		return nil
	}
	for end, text := range contextEnds {
		if call, ok := errors.AsType[*url.Error](err); ok && errors.Is(call, end) {
			return reworded{strings.Replace(err.Error(), call.Error(), text, 1), err}
		} else if errors.Is(err, end) {
			return err
		}
	}
	if silence, ok := errors.AsType[silenceError](err); ok {
		return silence
	}
	if client.IsErrConnectionFailed(err) {
		//lint:ignore ST1005 Docker is a name
		return fmt.Errorf("Docker does not answer at %s: %w", r.docker().DaemonHost(), connectionCause(err))
	}
	const prefix = "Error response from daemon: "
	if text := err.Error(); strings.HasPrefix(text, prefix) {
		return reworded{strings.TrimPrefix(text, prefix), err}
	}
	return err
}

// connectionCause returns the reason why a connection has failed, such as "permission denied".
func connectionCause(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	if strings.HasPrefix(err.Error(), "Cannot connect to the Docker daemon") {
		return errors.New("it isn't running") // the client's text repeats the address
	}
	return err
}

// reworded is an error with another text.
type reworded struct {
	text  string
	cause error
}

func (e reworded) Error() string { return e.text }

func (e reworded) Unwrap() error { return e.cause }

// isNotFound reports whether err means that a container, image, network or volume doesn't exist.
func isNotFound(err error) bool { return cerrdefs.IsNotFound(err) }
