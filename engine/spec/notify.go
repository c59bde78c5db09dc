package spec

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// eventSubjects are the first words of the types of events.
var eventSubjects = []string{
	"alert", "backup", "certificate", "cluster", "engine", "job", "maintenance", "node", "operator", "problem",
	"quorum", "release", "rollout", "route", "service", "stack", "task", "volume", "webhook",
}

// CheckEventType returns an error unless a pattern can match types of events.
func CheckEventType(pattern string) error {
	if !canMatchEvents(pattern) {
		return fmt.Errorf(`%q is not an event type such as "node.down" or "release.*"`, pattern)
	}
	return nil
}

func canMatchEvents(pattern string) bool {
	if _, err := path.Match(pattern, ""); err != nil {
		return false // it is malformed
	}
	if !strings.ContainsAny(pattern, ".*") {
		return false // every type has a dot after its subject
	}
	subjectPattern, _, _ := strings.Cut(pattern, ".")
	for _, subject := range eventSubjects {
		if matches, _ := path.Match(subjectPattern, subject); matches {
			return true
		}
	}
	return false
}

// TemplateFields are what the text of a notification may contain.
var TemplateFields = strings.Fields("{type} {time} {cluster} {stack} {service} {task} {node} {message} {text}")

var templateField = lazyregexp.New(`\{\w+\}|\{\{`)

// CheckTemplate returns an error if the text of a notification has an unknown field.
func CheckTemplate(text string) error {
	for _, field := range templateField.FindAllString(text, -1) {
		if !slices.Contains(TemplateFields, field) {
			return fmt.Errorf("the template has %s, but events only have %s", field, strings.Join(TemplateFields, " "))
		}
	}
	return nil
}
