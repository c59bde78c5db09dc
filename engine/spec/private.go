package spec

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// Withheld replaces a value that its reader may not see. A config keeps the digest of its real content.
const Withheld = "(private)"

// minSecret is the length of the shortest secret that is looked for in configs. Most files contain a shorter one.
const minSecret = 4

// IsSensitive reports whether no plan may show a config, which may be nil: it has private = True, or contains one of
// the values of its stack's secrets.
func IsSensitive(c *api.ConfigSpec, secrets [][]byte) bool {
	return c.GetPrivate() || slices.ContainsFunc(secrets, func(value []byte) bool {
		value = bytes.TrimSpace(value)
		return len(value) >= minSecret && bytes.Contains(c.GetContent(), value)
	})
}

// IsDeclaredPublic reports whether a config, which may be nil, has private = False.
func IsDeclaredPublic(c *api.ConfigSpec) bool { return c != nil && c.Private != nil && !*c.Private }

// WithoutSensitive returns a stack without the content of its sensitive configs. It doesn't change s.
func WithoutSensitive(s *api.StackSpec, secrets [][]byte) *api.StackSpec {
	s = proto.CloneOf(s)
	for _, c := range s.Configs {
		if IsSensitive(c, secrets) {
			c.Content = []byte(Withheld)
		}
	}
	return s
}

// WithholdSensitive removes both sides of the changes to the content of configs that are sensitive on either side.
func WithholdSensitive(changes []*api.Change, old, new *api.StackSpec, secrets [][]byte) {
	for _, c := range changes {
		for _, f := range c.Fields {
			if c.Kind != api.KindConfig || f.Path != "content" {
				continue
			}
			if IsSensitive(Find(old.Configs, c.Name), secrets) || IsSensitive(Find(new.Configs, c.Name), secrets) {
				f.Old, f.New = quote(Withheld), quote(Withheld)
			}
		}
	}
}
