package dns

import (
	"context"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

func TestSilentResolvers(t *testing.T) {
	isDead := true
	var asked []string
	u := &upstream{fixed: []string{"10.0.0.1"}}
	u.exchange = func(_ context.Context, q *dns.Msg, _ string) *dns.Msg {
		asked = append(asked, q.Question[0].Name)
		if isDead || q.Question[0].Name == "lame.example." {
			return nil
		}
		return new(dns.Msg).SetReply(q)
	}
	lookUp := func(name string) { u.ask(t.Context(), new(dns.Msg).SetQuestion(name, dns.TypeA), "") }
	check := func() []string {
		asked = nil
		return u.silentServers(t.Context(), "")
	}

	lookUp("first.example.")
	require.Empty(t, check(), "they have never answered")
	require.Empty(t, asked)

	isDead = false
	lookUp("good.example.")
	require.Empty(t, check())
	require.Empty(t, asked, "nothing has failed")

	lookUp("lame.example.")
	require.Empty(t, check(), "only one domain fails")
	require.Equal(t, []string{"good.example."}, asked)

	isDead = true
	lookUp("other.example.")
	require.Equal(t, []string{"10.0.0.1:53"}, check())

	isDead = false
	require.Empty(t, check(), "it ends without another lookup of a task")
}
