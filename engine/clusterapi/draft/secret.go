package draft

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/textfile"
)

// fillSecrets chooses a value for each secret of a draft, and puts its digest wherever the spec refers to the secret.
// Values that the cluster doesn't have yet are added to d.newSecrets.
func (b *Builder) fillSecrets(v state.View, d *Draft) error {
	values, err := b.chooseSecretValues(v, d)
	if err != nil {
		return err
	}
	stack := d.Release.Spec
	var problems []error
	for _, svc := range stack.Services {
		fillDigests(stack, svc, values)
		// These checks read the values, so their errors would tell a caller who may not deploy the stack about them.
		if !d.isBlind {
			problems = append(problems, b.checkSecretTexts(svc, values), b.checkUsers(v, stack.Name, svc, values))
		}
	}
	return refusal(Invalid, errors.Join(problems...))
}

// chooseSecretValues returns the values of a draft's secrets by name, and sets the digests in their declarations. A
// secret gets the first value that exists: the one from its source, the one that the draft rotates or rolls it back
// to, its current one, or a generated one.
func (b *Builder) chooseSecretValues(v state.View, d *Draft) (map[string]*api.SecretValue, error) {
	stack := d.Release.Spec
	given := map[string]*api.GivenSecret{}
	for _, g := range slices.Backward(d.givenSecrets) { // the first of a name wins, and decrypted values come first
		given[g.Name] = g
	}
	running := runningSecrets(v, stack.Name)
	rotated := slices.Clone(d.newSecrets) // from a rotation or a rollback; the loop adds the other new values

	values := map[string]*api.SecretValue{}
	for _, sec := range stack.Secrets {
		current := valueOf(v, stack.Name, sec, rotated)
		value, err := b.valueFromSource(d, sec, given[sec.Name], current)
		if err != nil {
			return nil, err
		}
		if err := d.refuseOverwritingOwn(v, sec, value); err != nil {
			return nil, err
		}
		if value == nil {
			if value, err = b.generateFirstValue(v, d, sec); err != nil {
				return nil, err
			}
		}
		sec.Digest = value.Digest
		if err := d.enforceFixed(v, spec.Find(running, sec.Name), sec); err != nil {
			return nil, err
		}
		values[sec.Name] = value
	}
	return values, nil
}

// generateFirstValue adds a value to the draft for a secret that has none, or says how an operator provides one.
func (b *Builder) generateFirstValue(v state.View, d *Draft, sec *api.SecretSpec) (*api.SecretValue, error) {
	stack := d.Release.Spec.Name
	if sec.Source != nil {
		return nil, refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf(
			"secret %q has no value yet: %s where `orch run` runs", sec.Name, sourceAdvice(sec.Source))})
	}
	if sec.External || sec.Generate == 0 {
		return nil, refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf(
			"secret %q has no value yet: %s", sec.Name, createAdvice(v, stack, sec))})
	}
	value, err := b.Generate(stack, sec)
	if err != nil {
		return nil, err
	}
	d.newSecrets = append(d.newSecrets, value)
	return value, nil
}

// fillDigests sets the digests of the secrets that a service's tasks get, and of the secrets and configs of its routes.
func fillDigests(stack *api.StackSpec, svc *api.ServiceSpec, values map[string]*api.SecretValue) {
	for _, ref := range svc.Task.Secrets {
		ref.Digest = values[ref.Name].GetDigest()
	}
	for _, r := range svc.Routes {
		r.Digests = map[string]string{}
		for _, name := range spec.RouteSecrets(r) {
			r.Digests[name] = values[name].GetDigest()
		}
		for _, name := range spec.RouteConfigs(r) { // so that a new page changes the service
			r.Digests[spec.ConfigKey+name] = spec.Find(stack.Configs, name).GetDigest()
		}
	}
}

// valueFromSource returns the value that the request gives a secret with a source, such as a variable or a file, and
// adds it to d.newSecrets. If the request gives none, or the same, it returns the current value, which may be nil.
func (b *Builder) valueFromSource(
	d *Draft, sec *api.SecretSpec, given *api.GivenSecret, current *api.SecretValue,
) (*api.SecretValue, error) {
	if sec.Source == nil {
		return current, nil
	}
	if d.isBlind {
		return b.assumeSecret(d, sec, current) // comparing the given value would let the caller test guesses
	}
	if given == nil {
		return current, nil
	}
	value, err := b.Seal(d.Release.Stack, given.Name, given.Value)
	if err != nil {
		return nil, err
	}
	if value.Digest == current.GetDigest() {
		return current, nil
	}
	if text := textfile.MarkWarning("secret "+given.Name, given.Value); text != "" {
		d.warn(text)
	}
	// If the release is rolled back, the replaced value becomes current again.
	value.Replaces = current.GetDigest()
	d.newSecrets = append(d.newSecrets, value)
	return value, nil
}

// sourceAdvice returns how to give a secret its value.
func sourceAdvice(s *api.SecretSource) string {
	switch {
	case s.Env != "":
		return "set the variable " + s.Env
	case s.File != "":
		return "create the file " + s.File
	}
	return fmt.Sprintf("the command %s has to print it", strings.Join(s.Command, " "))
}

// valueOf returns the value of a stack's secret: the one among unstored, or else the current one, or nil.
func valueOf(v state.View, stack string, secret *api.SecretSpec, unstored []*api.SecretValue) *api.SecretValue {
	owner := spec.SecretOwner(stack, secret)
	for _, value := range unstored {
		if value.Stack == owner && value.Name == secret.Name {
			return value
		}
	}
	return v.CurrentSecret(owner, secret.Name)
}
