package docker

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
	"github.com/stretchr/testify/require"

	"orch/agent/task"
)

// slowDaemon returns a runtime whose daemon responds to each request with the parts, and pauses between them.
func slowDaemon(t *testing.T, pause time.Duration, parts ...string) *Runtime {
	dial := func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			if q, err := http.ReadRequest(bufio.NewReader(theirs)); err == nil {
				io.Copy(io.Discard, q.Body)
			}
			for i, part := range parts {
				select {
				case <-t.Context().Done():
					return
				case <-time.After(pause * time.Duration(min(i, 1))):
					io.WriteString(theirs, part)
				}
			}
		}()
		return ours, nil
	}
	r := &Runtime{}
	c, err := newClient(&r.work, client.WithDialContext(dial))
	require.NoError(t, err)
	r.client.Store(&c)
	return r
}

const okHeader = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"

func TestSilentDaemon(t *testing.T) {
	ctx, grace := context.Background(), 7200
	second := func(_ any, err error) error { return err }
	read := func(body io.ReadCloser, err error) error {
		if err != nil {
			return err
		}
		defer body.Close()
		return second(io.ReadAll(body))
	}
	wait := func(c limitedClient, until container.WaitCondition) (err error) {
		done, failed := c.ContainerWait(ctx, "a", until)
		select {
		case <-done:
		case err = <-failed:
		}
		return err
	}
	for i, c := range []struct {
		limit time.Duration
		call  func(limitedClient) error
	}{
		{callTimeout, func(c limitedClient) error { return second(c.ContainerInspect(ctx, "a")) }},
		{callTimeout, func(c limitedClient) error { return c.NetworkConnect(ctx, "n", "a", nil) }},
		{callTimeout + 2*time.Hour, func(c limitedClient) error {
			return c.ContainerStop(ctx, "a", container.StopOptions{Timeout: &grace})
		}},
		{dataTimeout, func(c limitedClient) error { return c.VolumeRemove(ctx, "a", false) }},
		{dataTimeout, func(c limitedClient) error { return read(c.ImageSave(ctx, nil)) }},
		{dataTimeout, func(c limitedClient) error { return wait(c, container.WaitConditionRemoved) }},
		{noTimeout, func(c limitedClient) error { return wait(c, container.WaitConditionNotRunning) }},
		{noTimeout, func(c limitedClient) error {
			return read(c.ContainerLogs(ctx, "a", container.LogsOptions{Follow: true}))
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			pause := min(c.limit, 1000*time.Hour)
			require.NoError(t, c.call(slowDaemon(t, pause-time.Second, "", okHeader, "{", "}").docker()), i)
			r := slowDaemon(t, pause+time.Second, "", okHeader+"{}")
			err := r.plain(c.call(r.docker()))
			require.Equal(t, c.limit != noTimeout, task.IsHostFault(err), "%d: %v", i, err)
		})
	}
	synctest.Test(t, func(t *testing.T) {
		c := slowDaemon(t, 2*dataTimeout, okHeader+"{", "}").docker()
		require.ErrorContains(t, read(c.ImageSave(ctx, nil)), "was silent for 1h")
		c = slowDaemon(t, 2*callTimeout, "", okHeader).docker()
		require.ErrorContains(t, second(c.ContainerAttach(ctx, "a", container.AttachOptions{})), "was silent")
		require.ErrorContains(t, second(c.ContainerExecAttach(ctx, "a", container.ExecAttachOptions{})), "was silent")
	})
}

func TestOwnSlownessIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dawdle := func() { time.Sleep(2 * dataTimeout) }
		archive := watchedBody{io.NopCloser(strings.NewReader("tar")), dawdle, func() {}, func() {}}
		response, err := slowDaemon(t, time.Second, okHeader, "{}").docker().ImageLoad(t.Context(), archive)
		require.NoError(t, err)
		defer response.Body.Close()
		dawdle()
		require.NoError(t, readLoad(response.Body))
	})
}

// The URL of a call says nothing to an operator, but callers still recognize the end of their context.
func TestEndedCallHasNoURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := slowDaemon(t, time.Hour, "", okHeader)
		late, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := r.Thaw(late, "a")
		require.EqualError(t, err, `cannot thaw task "a": timed out waiting for Docker`)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Regexp(t, ownTimeout.Compiled(), err)

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = r.Thaw(canceled, "a")
		require.EqualError(t, err, `cannot thaw task "a": the call to Docker was canceled`)
		require.ErrorIs(t, err, context.Canceled)
	})
}
