package task

import (
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/conceal"
)

// minWord is the length of the shortest ordinary word in a secret that is concealed by itself.
const minWord = 6

// Concealer removes a task's secrets from texts. It is not safe for use during Add.
type Concealer struct {
	*conceal.Concealer
	isAdded map[string]bool // by value
}

// NewConcealer returns a Concealer for the secrets of assignments, which may be nil.
func NewConcealer(all ...*api.Assignment) Concealer {
	c := Concealer{&conceal.Concealer{MinWord: minWord}, map[string]bool{}}
	for _, as := range all {
		c.Add(as)
	}
	return c
}

// Add adds the secrets of an assignment. Earlier values stay, as a task that reloads its files may still print them.
func (c Concealer) Add(as *api.Assignment) {
	c.Public = strings.Join([]string{as.GetStack(), as.GetService(), as.GetSpec().GetImage()}, " ")
	for _, name := range slices.Sorted(maps.Keys(as.GetSecretValues())) {
		c.addSecret(name, as.SecretValues[name])
	}
	for _, f := range as.GetFiles() {
		if f.Secret {
			c.addSecret(f.Name, string(f.Content))
		}
	}
	for _, name := range as.GetSecretEnv() {
		value := as.Spec.GetEnv()[name]
		if c.Conceal(value) == value { // an older engine doesn't send its secrets
			c.addSecret(name, value)
		}
	}
}

func (c Concealer) addSecret(name, value string) {
	if c.isAdded[value] {
		return
	}
	c.isAdded[value] = true
	inURL := api.FillSecrets(api.SecretPlaceholder("s", true), Secrets{"s": value})
	c.AddValue(inURL, api.SecretPlaceholder(name, true))
	c.AddValue(value, api.SecretPlaceholder(name, false))
	c.AddSource(value, api.SecretPlaceholder(name, false))
}
