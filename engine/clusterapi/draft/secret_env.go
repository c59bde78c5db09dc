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

// exposureHints returns a hint for the first release of a stack that puts secrets into the environment of containers,
// and one for the first that puts them into commands.
func exposureHints(old, new *api.StackSpec) (hints []string) {
	oldVariable, oldCommand := firstExposed(old)
	variable, command := firstExposed(new)
	if variable != "" && oldVariable == "" {
		hints = append(hints, fmt.Sprintf("note: secrets in env, such as %s, can be read by `docker inspect` on the "+
			"nodes; files can't: `orch doc secret`", variable))
	}
	if command != "" && oldCommand == "" {
		hints = append(hints, fmt.Sprintf("note: secrets in commands, as in %s, can be read by `ps` and `docker "+
			"inspect` on the nodes; files can't: `orch doc secret`", command))
	}
	return hints
}

// firstExposed names a stack's first variable of a container, and its first service with a command, that has a secret.
func firstExposed(s *api.StackSpec) (variable, command string) {
	for _, svc := range s.GetServices() {
		for _, t := range secretTexts(svc.Task, "") {
			switch {
			case t.variable == "" && command == "":
				command = fmt.Sprintf("service %q", svc.Name)
			case t.variable != "" && variable == "" && svc.Task.Runtime == api.RuntimeDocker:
				variable = fmt.Sprintf("%s of service %q", t.variable, svc.Name)
			}
		}
	}
	return variable, command
}
