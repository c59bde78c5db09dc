// Package webhook sends events to webhooks, in order and also if the leader changes. A delivery that fails is repeated
// for an hour.
package webhook

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

// Format returns the format for the host of a URL.
func Format(host string) string {
	switch {
	case host == "hooks.slack.com":
		return api.FormatSlack
	case host == "discord.com", host == "discordapp.com", strings.HasSuffix(host, ".discord.com"):
		return api.FormatDiscord
	}
	return api.FormatJSON
}

// body is the content of a request in the format "json".
type body struct {
	Type     string    `json:"type"`
	Time     time.Time `json:"time"`
	Cluster  string    `json:"cluster"`
	Stack    string    `json:"stack,omitempty"`
	Service  string    `json:"service,omitempty"`
	Task     string    `json:"task,omitempty"`
	Node     string    `json:"node,omitempty"`
	Volume   string    `json:"volume,omitempty"`
	Message  string    `json:"message,omitempty"`
	Code     string    `json:"code,omitempty"`
	Severity string    `json:"severity,omitempty"`
	Fix      string    `json:"fix,omitempty"`
	Text     string    `json:"text"` // all of it, for people

	Source *api.Source `json:"source,omitempty"`
}

// control matches line breaks, other control characters, and those that reorder text.
var control = lazyregexp.New(`[\p{Cc}\x{61c}\x{200e}\x{200f}\x{202a}-\x{202e}\x{2066}-\x{2069}\p{Zl}\p{Zp}]+`)

// codeSpan is the pattern of a code span, such as a command in orch's advice, with the punctuation around it. It only
// counts between spaces: inside a word or a URL, a chat may not take it for code, and would format its content.
const codeSpan = "[(\"]*`[^`]+`[).,;:!?\"]*(?: |$)"

var (
	// word matches a code span or any other word with the space after it, or a further space.
	word = lazyregexp.New(codeSpan + "|[^ ]+ ?| ")
	// codeWord matches a word that is a code span.
	codeWord = lazyregexp.New("^" + codeSpan + "$")
	// discordMarkup matches a character that Discord interprets.
	discordMarkup = lazyregexp.New("[][()<>*_~|`\\\\]|^[#-]")
	// slackMarkup matches what Slack or Mattermost interpret in a word. Slack also takes the full-width forms for
	// markup, and neither formats an underscore between letters.
	slackMarkup = lazyregexp.New("[*~`＊＿｀]" + `|\b_|_\b|\\[[:punct:]]`)
	// blockMarkup matches the start of a heading, a list or a quotation.
	blockMarkup = lazyregexp.New(`^[#>＞-]`)
)

// escape returns a field of an event as one line that a chat doesn't interpret, except for its code spans.
func escape(format, text string) string {
	if format != api.FormatSlack && format != api.FormatDiscord {
		return text
	}
	text = strings.TrimSpace(control.ReplaceAllString(text, " "))
	var escaped strings.Builder
	for _, w := range word.FindAllString(text, -1) {
		startsBlock := escaped.Len() == 0 && blockMarkup.MatchString(w)
		switch {
		case codeWord.MatchString(w):
			escaped.WriteString(w)
		case format == api.FormatDiscord:
			escaped.WriteString(discordMarkup.ReplaceAllString(w, `\$0`))
		case startsBlock || slackMarkup.MatchString(w):
			escaped.WriteString(asCode(w))
		default:
			escaped.WriteString(w)
		}
	}
	// A zero-width space breaks a link of the form [text](url). This also applies in code spans, because a chat may
	// disagree about where they end.
	return strings.ReplaceAll(escaped.String(), "](", "]\u200b(")
}

// asCode returns a word as a code span, in which neither Slack nor Mattermost format anything. Slack has no escape
// character, and "mrkdwn": false would also turn off the template's markup, and has no effect on Mattermost. A backtick
// would end the span, so it becomes a similar character.
func asCode(w string) string {
	w, hasSpace := strings.CutSuffix(w, " ")
	code := "`" + strings.NewReplacer("`", "ˋ", "｀", "ˋ").Replace(w) + "`"
	if hasSpace {
		return code + " "
	}
	return code
}

// maxDiscordText is the number of characters that Discord accepts in a message.
const maxDiscordText = 2000

// Body returns the request's content for an event.
func Body(format, template, cluster string, e *api.Event) []byte {
	text := fill(format, template, cluster, e)
	var content any
	switch format {
	case api.FormatSlack:
		content = map[string]any{"text": slackText(text)}
	case api.FormatDiscord:
		if r := []rune(text); len(r) > maxDiscordText {
			text = string(r[:maxDiscordText-1]) + "…"
		}
		content = map[string]any{"content": text, "allowed_mentions": map[string]any{"parse": []string{}}}
	default:
		content = body{
			Type: e.Type, Time: e.Time.AsTime(), Cluster: cluster, Stack: e.Stack, Service: e.Service, Task: e.Task,
			Node: e.Node, Volume: e.Volume, Message: e.Message, Text: text, Source: e.Source,
			Code: e.Code, Severity: e.Severity, Fix: e.Fix,
		}
	}
	b, err := json.Marshal(content)
	if err != nil {
		panic(err) // strings and a time always encode
	}
	return b
}

// mention matches @ at the start of a word, so not in an email address or an image's digest.
var mention = lazyregexp.New(`(^|[^a-zA-Z0-9])@+`)

// slackText returns a text that notifies nobody in Slack, where mentions are in angle brackets, or in Mattermost, where
// every @name is one. Mattermost has no escape for that, but a zero-width space separates the name from the @.
func slackText(text string) string {
	text = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)
	return mention.ReplaceAllString(text, "${0}\u200b")
}

// Fill returns a template with the fields of an event (spec.TemplateFields). An empty template gives the event's Text.
func Fill(template, cluster string, e *api.Event) string { return fill("", template, cluster, e) }

// fill is like Fill, and escapes the fields for a format. The template keeps its own markup.
func fill(format, template, cluster string, e *api.Event) string {
	pairs := []string{
		"{type}", e.Type, "{time}", e.Time.AsTime().Format(time.RFC3339), "{cluster}", cluster, "{stack}", e.Stack,
		"{service}", e.Service, "{task}", e.Task, "{node}", e.Node, "{message}", e.Message, "{text}", Text(cluster, e),
	}
	for i := 1; i < len(pairs); i += 2 {
		pairs[i] = escape(format, pairs[i])
	}
	return strings.NewReplacer(pairs...).Replace(cmp.Or(template, "{text}"))
}

// Text returns an event as a sentence for people, such as "prod: shop/web: rollout wait signal: promote".
func Text(cluster string, e *api.Event) string {
	about := e.Stack
	switch {
	case e.Task != "":
		about = e.Task
	case e.Volume != "":
		about = e.Volume
	case e.Service != "":
		about += "/" + e.Service
	case e.Node != "":
		about = "node " + e.Node
	}
	kind := strings.ReplaceAll(strings.Replace(e.Type, ".", " ", 1), "_", " ")
	parts := []string{cluster, about, kind, spec.EventText(e)}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ": ")
}
