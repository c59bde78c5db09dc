package draft

import (
	"cmp"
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

// secrets fills in the digests of the secrets that tasks get: those of d's own values, else of the current
// ones. It generates the missing ones that have a length to generate.
func (b *Builder) secrets(v state.View, d *Draft) error {
	stack := d.Release.Spec
	values, own := map[string]*api.SecretValue{}, map[string]*api.SecretValue{}
	for _, value := range d.secrets {
		own[state.SecretID(value.Stack, value.Name)] = value
	}
	given := map[string]*api.GivenSecret{}
	for _, g := range slices.Backward(d.given) { // the first one of a name counts
		given[g.Name] = g
	}
	running := runningSecrets(v, stack.Name)
	for _, sec := range stack.Secrets {
		where := spec.SecretOwner(stack.Name, sec)
		value := cmp.Or(own[state.SecretID(where, sec.Name)], v.CurrentSecret(where, sec.Name))
		var err error
		switch g := given[sec.Name]; {
		case sec.Source == nil:
		case d.blind:
			value, err = b.assume(d, sec, value)
		case g != nil:
			value, err = b.given(d, g, value)
		}
		if err = cmp.Or(err, d.checkKeepsOwn(v, sec, value)); err != nil {
			return err
		}
		switch {
		case value != nil:
		case sec.Source != nil:
			return refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf(
				"secret %q has no value yet: %s where `orch run` runs", sec.Name, missing(sec.Source))})
		case sec.External || sec.Generate == 0:
			return refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf(
				"secret %q has no value yet: %s", sec.Name, createAdvice(v, stack.Name, sec))})
		default:
			if value, err = b.Generate(stack.Name, sec); err != nil {
				return err
			}
			d.secrets = append(d.secrets, value)
		}
		sec.Digest = value.Digest
		if err := d.keepFixed(v, spec.Find(running, sec.Name), sec); err != nil {
			return err
		}
		values[sec.Name] = value
	}
	var problems []error
	for _, svc := range stack.Services {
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
		if !d.blind {
			problems = append(problems, b.checkSecretTexts(svc, values), b.checkUsers(v, stack.Name, svc, values))
		}
	}
	if err := errors.Join(problems...); err != nil {
		return refusal(Invalid, err)
	}
	return nil
}

// given returns the value that the request brings for a secret, or old, its current one, if that is the same.
func (b *Builder) given(d *Draft, g *api.GivenSecret, old *api.SecretValue) (*api.SecretValue, error) {
	value, err := b.Seal(d.Release.Stack, g.Name, g.Value)
	if err != nil {
		return nil, err
	}
	if value.Digest == old.GetDigest() {
		return old, nil
	}
	if text := textfile.MarkWarning("secret "+g.Name, g.Value); text != "" {
		d.Warnings = append(d.Warnings, text)
	}
	value.Replaces = old.GetDigest()
	d.secrets = append(d.secrets, value)
	return value, nil
}

// missing returns how to give a secret its value.
func missing(s *api.SecretSource) string {
	switch {
	case s.Env != "":
		return "set the variable " + s.Env
	case s.File != "":
		return "create the file " + s.File
	}
	return fmt.Sprintf("the command %s has to print it", strings.Join(s.Command, " "))
}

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
