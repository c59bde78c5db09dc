package api

import (
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/internal/lazyregexp"
)

// A secret placeholder in env values, commands and config contents stands for the value of a secret. It is
// filled in once a task is assigned to a node, so neither specifications nor the log contain the value.
// Its form is ${orch:secret:NAME}, or ${orch:secret:NAME:url} for the value as a part of a URL.
const secretPrefix = "${orch:secret:"

var secretPlaceholder = lazyregexp.New(`\$\{orch:secret:([a-zA-Z0-9][a-zA-Z0-9._-]{0,62})(:url)?\}`)

// SecretPlaceholder returns the placeholder for a secret's value, percent-encoded if it is for a URL.
func SecretPlaceholder(name string, forURL bool) string {
	if forURL {
		name += ":url"
	}
	return secretPrefix + name + "}"
}

// HasSecret reports whether text contains a placeholder for a secret.
func HasSecret(text string) bool { return strings.Contains(text, secretPrefix) }

// SecretsIn returns the names of the secrets whose values text contains, in order, with repetitions.
func SecretsIn(text string) []string {
	if !HasSecret(text) {
		return nil
	}
	var names []string
	for _, m := range secretPlaceholder.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	return names
}

// FillSecrets returns text with its placeholders replaced by the values of the secrets, by name, without
// newlines at their ends, as a shell's $(cat FILE) returns them. Placeholders of other secrets stay.
func FillSecrets(text string, values map[string]string) string {
	if !HasSecret(text) {
		return text
	}
	return secretPlaceholder.ReplaceAllStringFunc(text, func(found string) string {
		m := secretPlaceholder.FindStringSubmatch(found)
		value, ok := values[m[1]]
		if !ok {
			return found
		}
		value = strings.TrimRight(value, "\r\n")
		if m[2] != "" { // QueryEscape has + for a space, which other parts of a URL don't know
			value = strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
		}
		return value
	})
}

// CommandWords returns the words of a program's entrypoint, command and health checks.
func CommandWords(t *TaskSpec) []string {
	words := slices.Concat(t.GetEntrypoint(), t.GetCommand())
	for _, check := range Checks(t) {
		words = append(words, check.GetCommand()...)
	}
	return words
}

// CommandSecrets returns the names of the secrets whose values are in a task's CommandWords, or in those or the env of
// its sidecars, sorted.
func CommandSecrets(t *TaskSpec) []string {
	var names []string
	for _, word := range CommandWords(t) {
		names = append(names, SecretsIn(word)...)
	}
	for _, s := range t.GetSidecars() {
		names = append(names, CommandSecrets(s.Task)...)
		for _, text := range s.Task.GetEnv() {
			names = append(names, SecretsIn(text)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// FillProgram returns t with the values of secrets in its env, entrypoint and command, or t itself if there are none;
// and the names of the variables that contain some, sorted. Health checks keep their placeholders, as messages quote
// them, and so do sidecars.
func FillProgram(t *TaskSpec, values map[string]string) (filled *TaskSpec, secretEnv []string) {
	for k, v := range t.GetEnv() {
		if HasSecret(v) {
			secretEnv = append(secretEnv, k)
		}
	}
	if secretEnv == nil && !slices.ContainsFunc(t.GetEntrypoint(), HasSecret) &&
		!slices.ContainsFunc(t.GetCommand(), HasSecret) {
		return t, nil
	}
	slices.Sort(secretEnv)
	t = proto.CloneOf(t)
	for _, k := range secretEnv {
		t.Env[k] = FillSecrets(t.Env[k], values)
	}
	t.Entrypoint, t.Command = FillWords(t.Entrypoint, values), FillWords(t.Command, values)
	return t, secretEnv
}

// FillWords returns a copy of a command with the values of secrets in its words.
func FillWords(words []string, values map[string]string) []string {
	words = slices.Clone(words)
	for i, word := range words {
		words[i] = FillSecrets(word, values)
	}
	return words
}
