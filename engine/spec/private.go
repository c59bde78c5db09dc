package spec

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// Whether a config is private depends on all kept releases of its stack, because a plan shows old content beside new.
// The first of these rules that applies decides (see Has):
//  1. It is private if it contains the value of a secret.
//  2. It is public if that content was declared with private = False, and no later release has taken that back.
//  3. It is private if a config with the same name or content has private = True or looks private, or if its folder has
//     private = True.
//
// The config of a file in a folder is named FOLDER/PATH.

// Withheld replaces the content of a private config. The config keeps the digest of its real content.
const Withheld = "(private)"

// Private is the set of a stack's private configs. No plan shows their content, and only those who may deploy the stack
// can read it. A nil set is empty.
type Private struct {
	digestsWithSecret  map[string]bool   // rule 1
	publicNameByDigest map[string]string // rule 2

	// Rule 3 extends from a private config to:
	privateNames   map[string]bool // its other versions
	privateDigests map[string]bool // its copies
	privateFolders map[string]bool // the files that its folder no longer has

	// hasCredential caches holdsCredential, because most files are the same in all releases.
	hasCredential map[examinedFile]bool
}

// NewPrivate returns an empty set.
func NewPrivate() *Private {
	return &Private{
		digestsWithSecret: map[string]bool{}, publicNameByDigest: map[string]string{},
		privateNames: map[string]bool{}, privateDigests: map[string]bool{}, privateFolders: map[string]bool{},
		hasCredential: map[examinedFile]bool{},
	}
}

// minSecret is the length of the shortest secret that is looked for in configs. Most files contain a shorter one.
const minSecret = 4

// Add adds the private configs of a stack, which may be nil, given the values of its secrets. It returns p. Releases
// must be added from the oldest to the newest, because a later one can take back private = False.
func (p *Private) Add(s *api.StackSpec, secrets ...[]byte) *Private {
	if len(s.GetConfigs()) == 0 {
		return p
	}
	p.addLegacyComposeFiles(s)
	// The public configs are recorded first. If one release has the same content as a public and as a private config,
	// markPrivate then makes both private.
	for _, c := range s.Configs {
		if isDeclaredPublic(c) {
			p.publicNameByDigest[c.Digest] = c.Name
		}
	}
	var private []*api.ConfigSpec
	mounts := mountsOfConfigs(s)
	for _, c := range s.Configs {
		switch {
		case containsSecret(c.Content, secrets):
			p.digestsWithSecret[c.Digest] = true
			private = append(private, c)
		case isDeclaredPublic(c):
			continue // the declaration overrides earlier releases and every guess
		case c.GetPrivate(), p.privateNames[c.Name], p.looksPrivate(c, mounts[c.Name]):
			// A name that is private already is marked again, because its content may have a new digest.
			private = append(private, c)
		}
	}
	p.markPrivate(private)
	return p
}

// isDeclaredPublic reports whether a config has private = False. If the playbook doesn't say, Private is nil.
func isDeclaredPublic(c *api.ConfigSpec) bool { return c.Private != nil && !*c.Private }

// markPrivate adds the private configs of one release. They take back private = False for their earlier versions, their
// copies and their folders.
func (p *Private) markPrivate(configs []*api.ConfigSpec) {
	names := map[string]bool{}
	folders := map[string]bool{}
	for _, c := range configs {
		names[c.Name] = true
		if len(c.Content) > 0 { // empty files aren't copies of each other
			p.privateDigests[c.Digest] = true
		}
		if folder, _, isInFolder := strings.Cut(c.Name, "/"); isInFolder && c.GetPrivate() {
			folders[folder] = true
		}
		delete(p.publicNameByDigest, c.Digest)
	}
	for digest, name := range p.publicNameByDigest {
		folder, _, _ := strings.Cut(name, "/")
		if names[name] || folders[folder] {
			delete(p.publicNameByDigest, digest)
		}
	}
	maps.Copy(p.privateNames, names)
	maps.Copy(p.privateFolders, folders)
}

func containsSecret(content []byte, secrets [][]byte) bool {
	return slices.ContainsFunc(secrets, func(value []byte) bool {
		value = bytes.TrimSpace(value)
		return len(value) >= minSecret && bytes.Contains(content, value)
	})
}

// Has reports whether a config, which may be nil, is private.
func (p *Private) Has(c *api.ConfigSpec) bool {
	if p == nil || c == nil {
		return false
	}
	if p.digestsWithSecret[c.Digest] {
		return true // private = False only corrects a guess, and a declared secret is certain
	}
	if p.publicNameByDigest[c.Digest] != "" {
		return false
	}
	folder, _, _ := strings.Cut(c.Name, "/")
	return p.privateNames[c.Name] || p.privateDigests[c.Digest] || p.privateFolders[folder]
}

// HasSource reports whether a file of a release's bundle is private, given the values of that release's secrets. The
// bundle has the files that configs were read from, so it would reveal their content too. A config's digest is the
// SHA-256 of that content.
func (p *Private) HasSource(f *api.BundleFile, secrets [][]byte) bool {
	if containsSecret(f.Content, secrets) {
		return true
	}
	digest := fmt.Sprintf("%x", sha256.Sum256(f.Content))
	if p.publicNameByDigest[digest] != "" {
		return false
	}
	return p.privateNames[f.Path] || p.privateDigests[digest] || holdsCredential(f.Content, f.Path)
}

// Readable returns the names of a stack's files that have content and aren't private.
func (p *Private) Readable(s *api.StackSpec) (names []string) {
	for _, c := range s.Configs {
		if len(c.Content) > 0 && !p.Has(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Conceal returns a stack without the content of private configs. It doesn't change s.
func (p *Private) Conceal(s *api.StackSpec) *api.StackSpec {
	if slices.ContainsFunc(s.GetConfigs(), p.Has) {
		s = proto.CloneOf(s)
		for _, c := range s.Configs {
			if p.Has(c) {
				c.Content = []byte(Withheld)
			}
		}
	}
	return s
}

// ConcealChanges removes both sides of the changes to the content of configs that are private on either side.
func (p *Private) ConcealChanges(changes []*api.Change, old, new *api.StackSpec) {
	for _, c := range changes {
		if c.Kind != api.KindConfig {
			continue
		}
		for _, f := range c.Fields {
			if f.Path != "content" {
				continue
			}
			if p.Has(Find(old.Configs, c.Name)) || p.Has(Find(new.Configs, c.Name)) {
				f.Old, f.New = quote(Withheld), quote(Withheld)
			}
		}
	}
}
