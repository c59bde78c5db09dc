// Package webhook sends events to webhooks, in order and also if the leader changes. A delivery that fails is repeated
// for an hour.
package webhook

import (
	"cmp"
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// Important are the types of events that a webhook gets unless it names others: those after which somebody may have to
// act, and what ends them.
var Important = []string{
	"release.failed", "release.rolled_back", "release.paused", "release.needs_operator", "rollout.wait_signal",
	"job.failed", "job.missed", "node.down", "node.up", "certificate.failed", "alert.raised", "alert.ended",
	"certificate.expiring", "quorum.at_risk", "webhook.failed", "volume.missing", "volume.found", "volume.unowned",
	"volume.stranded", "volume.split", "volume.outdated", "volume.mismatched", "volume.adopted", "volume.abandoned",
	"volume.move_waiting", "volume.move_failed", "volume.import_failed", "engine.damaged", "engine.rejoined",
	"engine.repaired", "engine.clock_jumped", "node.runtime_down", "node.runtime_up",
	"backup.late", "backup.late_ended", "backup.failed", "backup.refuted", "backup.lost", "backup.other_writer",
	"backup.damaged", "service.wake_failed", api.ProblemRaised, api.ProblemEnded, "node.removed",
}

// ended are the types of events after which a release is a complete trace.
var ended = []string{
	"release." + api.OutcomeSucceeded,
	"release." + api.OutcomeFailed,
	"release." + api.OutcomeRolledBack,
}

// failedType is the type of the event that a webhook has missed another one.
const failedType = "webhook.failed"

// Wants reports whether a webhook gets an event.
func Wants(h *api.Webhook, e *api.Event) bool {
	on := h.On
	switch {
	case h.Format == api.FormatOTLP:
		on = ended
	case e.Follows != nil && Wants(h, e.Follows), len(on) == 0 && e.Routine:
		return false
	case len(on) == 0:
		on = Important
	}
	if h.Job == e.Stack+"/"+e.Service || e.Webhook != "" && e.Webhook == h.Name {
		return false // a delivery must not cause the next one
	}
	// A playbook may name events of the cluster, but no problems: their messages list those of any stack.
	asked := h.Declared && e.Stack == "" && len(h.On) > 0 && e.Type != api.ProblemRaised && e.Type != api.ProblemEnded
	return (h.Stack == "" || h.Stack == e.Stack || asked) && slices.ContainsFunc(on, func(pattern string) bool {
		match, _ := path.Match(pattern, e.Type)
		return match
	})
}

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
var control = regexp.MustCompile(`[\p{Cc}\x{61c}\x{200e}\x{200f}\x{202a}-\x{202e}\x{2066}-\x{2069}\p{Zl}\p{Zp}]+`)

// markdown matches a code span, such as a command in orch's advice, or else a character that Discord interprets.
var markdown = regexp.MustCompile("`[^`]+`|[][()<>*_~|`\\\\]|^[#-]")

// escape returns a field of an event as one line that a chat doesn't interpret, except for its code spans. Slack would
// show backslashes, so its format only breaks the links that Mattermost would render.
func escape(format, text string) string {
	if format != api.FormatSlack && format != api.FormatDiscord {
		return text
	}
	text = strings.TrimSpace(control.ReplaceAllString(text, " "))
	if format == api.FormatDiscord {
		text = markdown.ReplaceAllStringFunc(text, func(found string) string {
			if len(found) > 1 {
				return found
			}
			return `\` + found
		})
	}
	return strings.ReplaceAll(text, "](", "]\u200b(") // also in code spans, which a chat may delimit differently
}

// Body returns the request's content for an event.
func Body(format, template, cluster string, e *api.Event) []byte {
	text := fill(format, template, cluster, e)
	var content any
	switch format {
	case api.FormatSlack:
		content = map[string]any{"text": slackText(text)}
	case api.FormatDiscord:
		const most = 2000 // characters
		if r := []rune(text); len(r) > most {
			text = string(r[:most-1]) + "…"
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
		panic(err) // texts and a time
	}
	return b
}

// mention matches @ at the start of a word, so not in an email address or an image's digest.
var mention = regexp.MustCompile(`(^|[^a-zA-Z0-9])@+`)

// slackText returns a text that notifies nobody in Slack, where mentions are in angle brackets, or in Mattermost, where
// every @name is one. Mattermost has no escape for that, but a zero-width space separates the name from the @.
func slackText(text string) string {
	text = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)
	return mention.ReplaceAllString(text, "${0}\u200b")
}

// Fill returns a template with the fields of an event (spec.TemplateFields), or its Text if that is empty.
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

// Text returns an event as a sentence for people, such as "prod: shop/web: rollout wait_signal: promote".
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
