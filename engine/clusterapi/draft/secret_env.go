package draft

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// secretText is a text of a service with the value of a secret in it.
type secretText struct {
	text     string
	variable string // its name in env; empty: it is a word of a command
	sidecar  string // whose it is; empty: the main program's
}

// secretTexts returns the variables and the words of commands that contain secrets, including the sidecars'.
func secretTexts(t *api.TaskSpec, sidecar string) (all []secretText) {
	for _, name := range slices.Sorted(maps.Keys(t.GetEnv())) {
		if api.HasSecret(t.Env[name]) {
			all = append(all, secretText{t.Env[name], name, sidecar})
		}
	}
	for _, word := range api.CommandWords(t) {
		if api.HasSecret(word) {
			all = append(all, secretText{word, "", sidecar})
		}
	}
	for _, s := range t.GetSidecars() {
		all = append(all, secretTexts(s.Task, s.Name)...)
	}
	return all
}

func (t secretText) place() string {
	place := "a command"
	if t.variable != "" {
		place = "the environment variable " + t.variable
	}
	if t.sidecar != "" {
		place += fmt.Sprintf(" of sidecar %q", t.sidecar)
	}
	return place
}

// checkSecretTexts returns an error if a variable or a command can't contain the value of its secrets.
func (b *Builder) checkSecretTexts(svc *api.ServiceSpec, values map[string]*api.SecretValue) error {
	for _, t := range secretTexts(svc.Task, "") {
		// This estimates the size of NAME=VALUE, which Linux limits. Each secret's value is added below.
		size := len(t.variable) + 1 + len(t.text)
		for _, secret := range api.SecretsIn(t.text) {
			value := values[secret]
			if value == nil {
				continue // the stack doesn't declare this secret
			}
			content, err := b.Key.Open(state.SecretID(value.Stack, value.Name), value.Sealed)
			if err != nil {
				return err
			}
			size += len(content)
			why := ""
			switch {
			case bytes.IndexByte(content, 0) >= 0 || !utf8.Valid(content):
				why = "is binary"
			case size > maxVariable:
				why = fmt.Sprintf("has %d bytes, too many", len(content))
			default:
				continue
			}
			return spec.Problem{Origin: svc.Origin, Text: fmt.Sprintf(
				"service %q: secret %q %s for %s: list it in secrets, and give the program its .path",
				svc.Name, secret, why, t.place())}
		}
	}
	return nil
}
