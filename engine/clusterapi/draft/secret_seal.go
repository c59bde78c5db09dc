package draft

import (
	"crypto/rand"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/sizelimit"
)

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
