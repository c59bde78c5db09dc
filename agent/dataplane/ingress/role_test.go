package ingress

import (
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestConnectionsEndWithTheirRole(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	there, task := newOtherNode(t), to(l.Addr().String())[0]
	for name, holder := range map[string]*api.Target{"directly": task, "through the relay": there.target(task)} {
		p, at := start(t), free(t)
		p.Dial = there.dial
		publish := func(kept []string, targets ...*api.Target) {
			r := on(at, targets...)
			r.ForRole, r.Kept = true, kept
			p.Publish([]*api.Route{r})
		}
		dialable(t, p, on(at, to(echo(t, "earlier"))...))
		ask(t, at, "") // so the connection of dialable has its task, too
		publish(nil, holder)
		client, err := net.Dial("tcp", at)
		require.NoError(t, err)
		defer client.Close()
		server, err := l.Accept()
		require.NoError(t, err)
		defer server.Close()
		works := func() error {
			io.WriteString(server, "x")
			_, err := client.Read(make([]byte, 1))
			return err
		}
		require.NoError(t, works(), name)

		publish([]string{holder.TaskId})
		assert.NoError(t, works(), name)
		publish(nil, to(echo(t, "new"))...)
		_, err = io.ReadAll(client)
		assert.ErrorIs(t, err, syscall.ECONNRESET, name)
		assert.Equal(t, "new:a", ask(t, at, "a"), name)
	}
}
