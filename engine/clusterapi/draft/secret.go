package draft

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/sizelimit"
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
// secret gets the first value that exists: the one from its source, the one that the draft rotates it to, its current
// one, or a generated one.
func (b *Builder) chooseSecretValues(v state.View, d *Draft) (map[string]*api.SecretValue, error) {
	stack := d.Release.Spec
	// So far, d.newSecrets only has the value from Builder.Rotate, if any. The loop below adds the other new ones.
	rotated := map[string]*api.SecretValue{}
	for _, value := range d.newSecrets {
		rotated[state.SecretID(value.Stack, value.Name)] = value
	}
	given := map[string]*api.GivenSecret{}
	for _, g := range slices.Backward(d.givenSecrets) { // the first of a name wins, and decrypted values come first
		given[g.Name] = g
	}
	running := runningSecrets(v, stack.Name)

	values := map[string]*api.SecretValue{}
	for _, sec := range stack.Secrets {
		// The owner is the stack, or "" if the secret gets the cluster's value.
		owner := spec.SecretOwner(stack.Name, sec)
		known := rotated[state.SecretID(owner, sec.Name)]
		if known == nil {
			known = v.CurrentSecret(owner, sec.Name)
		}
		value, err := b.valueFromSource(d, sec, given[sec.Name], known)
		if err != nil {
			return nil, err
		}
		// A source must not overwrite a value that an operator has stored for this stack's external secret.
		if err := d.checkKeepsOwn(v, sec, value); err != nil {
			return nil, err
		}
		if value == nil {
			if value, err = b.generateFirstValue(v, d, sec); err != nil {
				return nil, err
			}
		}
		sec.Digest = value.Digest
		// This compares the digest that was just set, and refuses another one for a secret with rotate = False.
		if err := d.keepFixed(v, spec.Find(running, sec.Name), sec); err != nil {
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

// valueFromSource returns the value g that the request brings for a secret with a source. It returns old if the request
// brings none, or the same. Both may be nil. A source is where the playbook reads the value from, such as a variable or
// a file. A new value is added to d.newSecrets.
func (b *Builder) valueFromSource(
	d *Draft, sec *api.SecretSpec, g *api.GivenSecret, old *api.SecretValue,
) (*api.SecretValue, error) {
	if sec.Source == nil {
		return old, nil
	}
	if d.isBlind {
		return b.assumeSecret(d, sec, old) // it ignores g, or the caller could use plans to test guesses
	}
	if g == nil {
		return old, nil
	}
	value, err := b.Seal(d.Release.Stack, g.Name, g.Value)
	if err != nil {
		return nil, err
	}
	if value.Digest == old.GetDigest() {
		return old, nil
	}
	if text := textfile.MarkWarning("secret "+g.Name, g.Value); text != "" {
		d.warn(text)
	}
	// If the release is rolled back, the replaced value becomes current again.
	value.Replaces = old.GetDigest()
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

// alphabet has the characters of generated secrets. It leaves out 0, O, 1, I and l, which look alike.
const alphabet = "ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789"

// Generate returns a random value for a secret of a stack, sealed.
func (b *Builder) Generate(stack string, sec *api.SecretSpec) (*api.SecretValue, error) {
	text := make([]byte, 0, sec.Generate)
	buf := make([]byte, 1)
	for len(text) < int(sec.Generate) {
		if _, err := rand.Read(buf); err != nil {
			return nil, refusal(Internal, err)
		}
		if int(buf[0]) < 256/len(alphabet)*len(alphabet) { // otherwise some letters would be more likely
			text = append(text, alphabet[int(buf[0])%len(alphabet)])
		}
	}
	return b.Seal(stack, sec.Name, text)
}

// maxSecret is the maximum size of a secret's value, in bytes; the same as Docker's.
const maxSecret = 500 << 10

// SecretLimit is for commands, which stop reading a value that Seal would refuse.
var SecretLimit = sizelimit.Limit{
	Max: maxSecret, Hint: "put large data into a volume or an image, encrypted, and only its key into the secret",
}

// Seal returns a value of a secret as the cluster stores it. Secrets of the whole cluster have no stack.
func (b *Builder) Seal(stack, name string, value []byte) (*api.SecretValue, error) {
	if len(value) > maxSecret {
		return nil, invalid("secret %q has %d bytes; at most %d are allowed: %s",
			name, len(value), maxSecret, SecretLimit.Hint)
	}
	id := state.SecretID(stack, name)
	data, err := b.Key.Seal(id, value)
	if err != nil {
		return nil, refusal(Internal, err)
	}
	return &api.SecretValue{Stack: stack, Name: name, Digest: b.Key.Digest(id, value), Sealed: data}, nil
}
