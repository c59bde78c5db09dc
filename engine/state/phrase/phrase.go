// Package phrase has the reasons that the engine stores, such as what a task waits for or why a rollout ended. They
// are stored as a code with arguments (api.Phrase) and worded only when somebody reads them, so a wording may change in
// any version. codes.go declares each code with its wording.
//
// Phrases are immutable and may be shared. nil is no reason, and its text is "". The package is pure.
package phrase

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// quoted is the code of a text that is shown as it is.
const quoted = "quoted"

// Quote returns a text that the engine doesn't word, such as an agent's message or a strategy's reason, as a phrase.
// It returns nil for "".
func Quote(text string) *api.Phrase {
	if text == "" {
		return nil
	}
	return &api.Phrase{Code: quoted, Args: []string{text}}
}

// Unquote returns the text of a phrase that Quote made, and false for any other phrase.
func Unquote(p *api.Phrase) (string, bool) {
	if p.GetCode() != quoted || len(p.Args) != 1 {
		return "", false
	}
	return p.Args[0], true
}

// Of returns what a text field and the phrase beside it say, or nil if neither is set.
func Of(text string, p *api.Phrase) *api.Phrase {
	if text != "" {
		return Quote(text)
	}
	return p
}

// Reasoned is a message with the fields reason and reason_phrase, such as a wait, a rollout or a release.
type Reasoned interface {
	GetReason() string
	GetReasonPhrase() *api.Phrase
}

// ReasonOf returns the reason of a message as a phrase, or nil.
func ReasonOf(m Reasoned) *api.Phrase { return Of(m.GetReason(), m.GetReasonPhrase()) }

// Reason returns the reason of a message as text, or "".
func Reason(m Reasoned) string {
	if text := m.GetReason(); text != "" {
		return text
	}
	return Text(m.GetReasonPhrase())
}

// Same reports whether two phrases say the same. A sentence that is stored as text is the same as a phrase that reads
// like it: otherwise the leader of a cluster that can't store phrases yet would replace each reason again and again.
func Same(a, b *api.Phrase) bool {
	if a.GetCode() == quoted || b.GetCode() == quoted {
		return Text(a) == Text(b)
	}
	return a.GetCode() == b.GetCode() && slices.Equal(a.GetArgs(), b.GetArgs()) &&
		slices.EqualFunc(a.GetParts(), b.GetParts(), Same)
}

// Text returns a phrase in words.
func Text(p *api.Phrase) string { return text(p, false) }

// text words a phrase, in its plural form if that is asked for and it has one.
func text(p *api.Phrase, plural bool) string {
	if p == nil {
		return ""
	}
	if text, ok := Unquote(p); ok {
		return text
	}
	if p.Code == noNodeFits && len(p.Args) == len(p.Parts) { // it has any number of operands, so no format fits
		return noNodeFitsText(p)
	}
	w, known := wordings[p.Code]
	if !known || len(p.Args) != w.args || len(p.Parts) != w.parts {
		return unknownText(p)
	}
	operands := make([]any, 0, w.args+w.parts)
	for i, arg := range p.Args {
		if w.durations&(1<<i) != 0 { // rows keep Go's form, so that Same holds across versions
			if d, err := time.ParseDuration(arg); err == nil {
				arg = span.Format(d)
			}
		}
		operands = append(operands, arg)
	}
	for _, part := range p.Parts {
		operands = append(operands, Text(part))
	}
	if plural {
		return fmt.Sprintf(w.formats[len(w.formats)-1], operands...)
	}
	return fmt.Sprintf(w.formats[0], operands...)
}

// unknownText words a phrase that a newer engine has stored: "volume is moving (data, n2): node "n1" is drained".
func unknownText(p *api.Phrase) string {
	text := strings.ReplaceAll(p.Code, "_", " ")
	if len(p.Args) > 0 {
		text += " (" + strings.Join(p.Args, ", ") + ")"
	}
	for _, part := range p.Parts {
		text += ": " + Text(part)
	}
	return text
}
