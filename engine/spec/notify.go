package spec

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// eventSubjects are the first words of the types of events.
var eventSubjects = strings.Fields(
	"alert certificate cluster job node operator quorum release rollout service stack task webhook")

// CheckEventType returns an error unless a pattern can match types of events.
func CheckEventType(pattern string) error {
	subject, _, _ := strings.Cut(pattern, ".")
	if _, err := path.Match(pattern, ""); err != nil || !strings.ContainsAny(pattern, ".*") ||
		!slices.ContainsFunc(eventSubjects, func(s string) bool { ok, _ := path.Match(subject, s); return ok }) {
		return fmt.Errorf(`%q is not an event type such as "node.down" or "release.*"`, pattern)
	}
	return nil
}

// TemplateFields are what the text of a notification may contain.
var TemplateFields = strings.Fields("{type} {time} {cluster} {stack} {service} {task} {node} {message} {text}")

var templateField = regexp.MustCompile(`\{\w+\}|\{\{`)

// CheckTemplate returns an error if the text of a notification has an unknown field.
func CheckTemplate(text string) error {
	for _, field := range templateField.FindAllString(text, -1) {
		if !slices.Contains(TemplateFields, field) {
			return fmt.Errorf("the template has %s, but events only have %s", field, strings.Join(TemplateFields, " "))
		}
	}
	return nil
}
