package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"orch/engine/api"
)

const (
	maxSourceText  = 200 // characters of a subject or a message
	maxSourceNames = 3   // services that SourceText names for one commit, and commits that it names for services
)

// SourceLine returns a subject or a message as a release records it: one short line of valid UTF-8, without control
// characters.
func SourceLine(text string) string {
	isGap := func(r rune) bool { return unicode.In(r, unicode.White_Space, unicode.Cc, unicode.Bidi_Control) }
	line := []rune(strings.Join(strings.FieldsFunc(text, isGap), " ")) // invalid bytes become U+FFFD
	if len(line) > maxSourceText {
		line = append(line[:maxSourceText-1], '…')
	}
	return string(line)
}

// ServiceSource returns the code that a release's source gives to one service, or nil if that is unknown.
func ServiceSource(s *api.Source, service string) *api.Source {
	if exception := s.GetServices()[service]; exception != nil {
		s = exception
	}
	if s.GetCommit() == "" && s.GetMessage() == "" {
		return nil
	}
	return &api.Source{Commit: s.Commit, Subject: s.Subject, Dirty: s.Dirty, Message: s.Message}
}

// ShortCommit returns a source's own commit as `git describe --always --dirty` would, or "".
func ShortCommit(s *api.Source) string {
	id := s.GetCommit()[:min(7, len(s.GetCommit()))]
	if s.GetDirty() {
		id += "-dirty"
	}
	return id
}

// SourceText describes a source in a line, such as `web: 91be004 (Add search); the rest: 3f2a1c9 (Fix the cart)`. It
// returns "" for nil.
func SourceText(s *api.Source) string {
	own := commitText(s)
	exceptions := exceptionsText(s)
	switch {
	case exceptions == "":
		return own
	case own == "":
		return exceptions
	case s.Commit == "": // own is only the release's message
		return exceptions + "; " + own
	}
	return exceptions + "; the rest: " + own
}

// exceptionsText describes the services that run other code than their release's, grouped by that code.
func exceptionsText(s *api.Source) string {
	var commits []string
	services := map[string][]string{} // by the text of their commit
	for _, name := range slices.Sorted(maps.Keys(s.GetServices())) {
		commit := cmp.Or(commitText(s.Services[name]), "unknown")
		if services[commit] == nil {
			commits = append(commits, commit)
		}
		services[commit] = append(services[commit], name)
	}
	var groups []string
	for _, commit := range commits {
		groups = append(groups, joinFirstFew(services[commit], ", ")+": "+commit)
	}
	return joinFirstFew(groups, "; ")
}

// joinFirstFew joins up to maxSourceNames texts, and says how many more there are.
func joinFirstFew(texts []string, separator string) string {
	more := len(texts) - maxSourceNames
	if more <= 0 {
		return strings.Join(texts, separator)
	}
	return strings.Join(texts[:maxSourceNames], separator) + separator + fmt.Sprintf("%d more", more)
}

// SourceLabel returns the label for the text of sources: "Source", or "Message" if none of them names a commit.
func SourceLabel(all ...*api.Source) string {
	for _, s := range all {
		if s.GetCommit() != "" || len(s.GetServices()) > 0 {
			return "Source"
		}
	}
	return "Message"
}

func commitText(s *api.Source) string {
	text := ShortCommit(s)
	if s.GetSubject() != "" {
		text += " (" + s.Subject + ")"
	}
	if s.GetMessage() != "" {
		text += ` "` + s.Message + `"`
	}
	return strings.TrimSpace(text)
}

// EventText returns the message of an event for people, with the source of its release.
func EventText(e *api.Event) string {
	if e.Source == nil {
		return e.Message
	}
	return e.Message + "; " + strings.ToLower(SourceLabel(e.Source)) + ": " + SourceText(e.Source)
}
