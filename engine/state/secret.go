package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// A secret has one row for each of its values, identified by their digests. One value is current, and the others are
// kept for the releases and tasks that still refer to them.
//
// A secret belongs to a stack, or to the cluster. A stack may also override a secret of the cluster
// with its own value, which is marked as External (secret_own.go).

// ownedByCluster takes the place of a stack's name for the secrets of the cluster.
const ownedByCluster = ""

// SecretID returns the id of a secret, without the digest of its value: one of a stack, or (stack
// "") one of the cluster, created with `orch secret create`.
func SecretID(stack, name string) string { return stack + "/" + name }

func (w *writer) putSecret(s *api.SecretValue) error {
	if s.GetName() == "" || len(s.Sealed) == 0 {
		return refuse(Invalid, "a secret needs a name and a sealed value")
	}
	s = proto.CloneOf(s)
	s.Id = SecretID(s.Stack, s.Name) + "@" + s.Digest
	s.CreatedAt = w.now
	if s.External {
		w.putOwnSecret(s)
	} else {
		w.makeCurrent(s)
	}
	return nil
}

// makeCurrent writes a value of a secret as the one that new releases get.
func (w *writer) makeCurrent(s *api.SecretValue) {
	isExternal := s.External || w.HasOwnSecret(s.Stack, s.Name) // a later value of an override is an override too
	for _, other := range w.SecretValues(s.Stack, s.Name) {
		if other.Current && other.Digest != s.Digest {
			other = proto.CloneOf(other)
			other.Current = false
			if w.set >= undoesSecretRotations {
				other.RetiredAt = w.now
			}
			w.put(secretTable, other)
		}
	}
	s = proto.CloneOf(s)
	s.Current = true
	s.RetiredAt = nil
	s.External = isExternal
	w.put(secretTable, s)
}

// secretValue returns a kept value of a secret by its digest, or nil.
func (v View) secretValue(stack, name, digest string) *api.SecretValue {
	for _, s := range v.SecretValues(stack, name) {
		if s.Digest == digest {
			return s
		}
	}
	return nil
}

// SecretValues returns the kept values of a secret; one is current.
func (v View) SecretValues(stack, name string) []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, SecretID(stack, name)+"@")
}

// CurrentSecret returns the value that new tasks get, or nil if the secret has none.
func (v View) CurrentSecret(stack, name string) *api.SecretValue {
	for _, s := range v.SecretValues(stack, name) {
		if s.Current {
			return s
		}
	}
	return nil
}

// secretsOf returns the values of all secrets that belong to a stack, or to the cluster.
func (v View) secretsOf(stack string) []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, SecretID(stack, ""))
}
