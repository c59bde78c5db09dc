package webhook_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/webhook"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// send sends an event with a message to a webhook, once.
func send(t *testing.T, client *http.Client, address, format, message string) error {
	t.Helper()
	key, err := seal.KeyOf(make([]byte, 32))
	require.NoError(t, err)
	h := &api.Webhook{Name: "ops", Format: format, Template: "{message}"}
	h.Url, err = webhook.Seal(key, h.Name, address)
	require.NoError(t, err)
	l := &webhook.Loop{Store: &cluster{State: state.New()}, Key: key, Client: client}
	return l.Send(t.Context(), h, &api.Event{Type: "job.failed", Message: message})
}

// chats are those that the manual recommends, set up as it says.
var chats = []struct {
	name, address, format string
	serve                 func(*chat, http.ResponseWriter, *http.Request, message)
}{
	{"Slack", "https://hooks.slack.com/services/T000/B000/" + token, "", slack},
	{"Mattermost", "https://chat.example.com/hooks/" + token, api.FormatSlack, mattermost},
	{"Discord", "https://discord.com/api/webhooks/4174216298/" + token + "?thread_id=1", "", discord},
	{"Discord's older domain", "https://discordapp.com/api/webhooks/4174216298/" + token, "", discord},
}

func TestMentionsStayText(t *testing.T) {
	const mentions = `@channel (@here) x:@all _@ann_ end.@bob *@ops* \@cy @@dee &#64;channel <!channel> <@U12> <@12> ` +
		`<@&34> @everyone "x" & y`
	const copied = "ann@example.com pulled shop@sha256:9f86d0"
	for _, c := range chats {
		t.Run(c.name, func(t *testing.T) {
			double := &chat{serve: c.serve}
			for _, text := range []string{mentions, copied, strings.Repeat("é", 3000)} {
				require.NoError(t, send(t, &http.Client{Transport: double}, c.address, c.format, text))
			}
			assert.Empty(t, double.notified)
			require.Len(t, double.shown, 3)
			assert.Equal(t, mentions, strings.NewReplacer("\u200b", "", "`", "").Replace(double.shown[0]))
			assert.Equal(t, copied, double.shown[1], "what people copy has no invisible characters")
		})
	}
}

func TestSourceNotifiesNobody(t *testing.T) {
	e := &api.Event{
		Type: "release.failed", Message: "release 2", Source: &api.Source{Subject: "<!channel>", Message: "@here"},
	}
	assert.JSONEq(t, `{"text": "release failed: release 2; message: (&lt;!channel&gt;) \"@\u200bhere\""}`,
		string(webhook.Body(api.FormatSlack, "", "", e)))
}

func TestSourceIsNoMarkdown(t *testing.T) {
	e := &api.Event{Source: &api.Source{Message: `*\`, Services: map[string]*api.Source{"a": {Subject: "[x](u)"}}}}
	assert.Contains(t, string(webhook.Body(api.FormatDiscord, "", "", e)), `a: \\(\\[x\\]\\(u\\)\\); \"\\*\\\\\"`)
	assert.NotContains(t, string(webhook.Body(api.FormatSlack, "", "", e)), "](")
	assert.Contains(t, string(webhook.Body(api.FormatJSON, "", "", e)), "([x](u))")
}

func TestEventsAreTextInChats(t *testing.T) {
	for _, c := range []struct{ message, discord, slack string }{
		{"[Log in](http://x.test)", `\[Log in\]\(http://x.test\)`, "[Log in]\u200b(http://x.test)"},
		{"a\x1b[1mb\x00c\u202ed\r\n# e", `a \[1mb c d \# e`, "a [1mb c d # e"},
		{"# big", `\# big`, "`#` big"},
		{"> quoted", `\> quoted`, "`&gt;` quoted"},
		{"run `orch ps a_b`, *now*", "run `orch ps a_b`, \\*now\\*", "run `orch ps a_b`, `*now*`"},
		{"(see `ls *.a *.b`).", "\\(see `ls *.a *.b`).", "(see `ls *.a *.b`)."},
		{"one ` _tick_", "one \\` \\_tick\\_", "one `ˋ` `_tick_`"},
		{"in __init__.py, ~a b~", `in \_\_init\_\_.py, \~a b\~`, "in `__init__.py,` `~a` `b~`"},
		{"2*3*4 max_open_files", `2\*3\*4 max\_open\_files`, "`2*3*4` max_open_files"},
		{`C:\.cache`, `C:\\.cache`, "`C:\\.cache`"},
		// The URL takes the first backtick, so what follows is not code.
		{"http://a` *x* `", "http://a\\` \\*x\\* \\`", "`http://aˋ` `*x*` `ˋ`"},
		{"`[x](u)`", "`[x]\u200b(u)`", "`[x]\u200b(u)`"},
	} {
		for format, want := range map[string]string{api.FormatDiscord: c.discord, api.FormatSlack: c.slack} {
			var m message
			body := webhook.Body(format, "**{stack}**\n{message}", "", &api.Event{Stack: "shop", Message: c.message})
			require.NoError(t, json.Unmarshal(body, &m))
			assert.Equal(t, "**shop**\n"+want, m.Text+m.Content, format)
		}
	}
}

func TestUnsavedMessageIsAnErrorWithoutTheToken(t *testing.T) {
	for _, c := range chats[1:] { // the double of Slack saves everything
		t.Run(c.name, func(t *testing.T) {
			err := send(t, &http.Client{Transport: &chat{serve: c.serve, broken: true}}, c.address, c.format, "hello")
			require.Error(t, err)
			assert.NotContains(t, err.Error(), token)
		})
	}
}

func TestRedirectIsNotADelivery(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/new" {
			http.Redirect(w, r, "/new", http.StatusMovedPermanently)
		}
	}))
	defer site.Close()
	for _, format := range []string{api.FormatJSON, api.FormatOTLP} {
		assert.ErrorContains(t, send(t, site.Client(), site.URL, format, "hello"), "301 Moved Permanently", format)
	}
}
