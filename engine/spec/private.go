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
	"orch/internal/credential"
)

// Whether a config is private depends on all kept releases of its stack, because a plan shows old content beside new.
// The first of these rules that applies decides (see Has):
//  1. It is private if it contains the value of a secret.
//  2. It is public if that content was declared with private = False, and no later release has taken that back.
//  3. It is private if a config with the same name or content has private = True or looks private, or if its folder has
//     private = True.
//
// The config of a file in a folder is named FOLDER/PATH.

// Withheld replaces the content of a private config. Its digest stays that of the real content.
const Withheld = "(private)"

// Private is the set of a stack's private configs. No plan shows their content, and only those who may deploy the stack
// can read it. A nil set is empty.
type Private struct {
	names      map[string]bool // so that the set includes each config's other versions
	digests    map[string]bool // and its copies
	folders    map[string]bool // with private = True, so that it includes the files that they no longer have
	withSecret map[string]bool // the digests of the configs that contain a secret of the stack

	// public has the names of the configs with private = False, by digest. Their other versions may still be private.
	public map[string]string
	// examined has the results of looksPrivate, because most files are the same in all releases.
	examined map[examinedFile]bool
}

type examinedFile struct{ paths, digest string }

// NewPrivate returns an empty set.
func NewPrivate() *Private {
	return &Private{
		names: map[string]bool{}, digests: map[string]bool{}, folders: map[string]bool{}, withSecret: map[string]bool{},
		public: map[string]string{}, examined: map[examinedFile]bool{},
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
	p.addUnknownModes(s)
	// The public configs are recorded first, so that addConfigs takes that back if the same release has a private copy.
	for _, c := range s.Configs {
		if isDeclaredPublic(c) {
			p.public[c.Digest] = c.Name
		}
	}
	var private []*api.ConfigSpec
	mounts := mountsOfConfigs(s)
	for _, c := range s.Configs {
		switch {
		case containsSecret(c.Content, secrets):
			p.withSecret[c.Digest] = true
			private = append(private, c)
		case isDeclaredPublic(c):
			continue // the declaration overrides earlier releases and every guess
		case c.GetPrivate(), p.names[c.Name], p.looksPrivate(c, mounts[c.Name]):
			// It is declared private, was private in an earlier release, or is guessed to be. A known name is added
			// again, because its content may have a new digest.
			private = append(private, c)
		}
	}
	p.addConfigs(private)
	return p
}

// isDeclaredPublic reports whether a config has private = False. If the playbook doesn't say, Private is nil.
func isDeclaredPublic(c *api.ConfigSpec) bool { return c.Private != nil && !*c.Private }

// addConfigs adds the private configs of one release. They take back private = False for their earlier versions, their
// copies and their folders.
func (p *Private) addConfigs(configs []*api.ConfigSpec) {
	names := map[string]bool{}
	folders := map[string]bool{}
	for _, c := range configs {
		names[c.Name] = true
		if len(c.Content) > 0 { // empty files aren't copies of each other
			p.digests[c.Digest] = true
		}
		if folder, _, isInFolder := strings.Cut(c.Name, "/"); isInFolder && c.GetPrivate() {
			folders[folder] = true
		}
		delete(p.public, c.Digest)
	}
	for digest, name := range p.public {
		folder, _, _ := strings.Cut(name, "/")
		if names[name] || folders[folder] {
			delete(p.public, digest)
		}
	}
	maps.Copy(p.names, names)
	maps.Copy(p.folders, folders)
}

// addUnknownModes treats all files of the Compose services that orch 0.1.0 has deployed as private, because that
// version didn't record who may read them. Such services lack CorrectedLabel.
func (p *Private) addUnknownModes(s *api.StackSpec) {
	for _, svc := range s.Services {
		if s.Labels[ComposeLabel] != "" && !HasComposeSemantics(svc) {
			for _, f := range svc.Task.GetConfigs() {
				p.digests[f.Digest] = true
			}
		}
	}
}

// mountsOfConfigs returns where tasks and volumes have the configs of a stack, by name.
func mountsOfConfigs(s *api.StackSpec) map[string][]*api.FileRef {
	var refs []*api.FileRef
	for _, svc := range s.Services {
		refs = append(refs, svc.Task.GetConfigs()...)
	}
	for _, v := range s.Volumes {
		refs = append(refs, v.Files...)
	}
	byName := map[string][]*api.FileRef{}
	for _, f := range refs {
		byName[f.Name] = append(byName[f.Name], f)
	}
	return byName
}

// looksPrivate reports whether not all users may read a config, or it seems to hold a credential.
func (p *Private) looksPrivate(c *api.ConfigSpec, mounts []*api.FileRef) bool {
	paths := []string{c.Name}
	for _, f := range mounts {
		if f.IsLink || f.IsFolder {
			return false // neither has content that could be a credential
		}
		if f.Mode&0o004 == 0 { // it isn't world-readable
			return true
		}
		paths = append(paths, f.Path)
	}
	file := examinedFile{strings.Join(paths, " "), c.Digest}
	if _, isExamined := p.examined[file]; !isExamined {
		p.examined[file] = holdsCredential(c.Content, paths...)
	}
	return p.examined[file]
}

// holdsCredential reports whether a file seems to hold a credential. The last of its paths tells its format.
func holdsCredential(content []byte, paths ...string) bool {
	if len(content) == 0 {
		return false
	}
	text := string(content)
	isStore := slices.ContainsFunc(paths, func(path string) bool { return credential.IsStore(path, text) })
	return isStore || len(credential.Find(paths[len(paths)-1], text)) > 0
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
	if p.withSecret[c.Digest] {
		return true // private = False only corrects a guess, and a declared secret is certain
	}
	if p.public[c.Digest] != "" {
		return false
	}
	folder, _, _ := strings.Cut(c.Name, "/")
	return p.names[c.Name] || p.digests[c.Digest] || p.folders[folder]
}

// HasSource reports whether a file of a release's bundle is private, given the values of that release's secrets. The
// bundle has the files that configs were read from, so it would reveal their content too. A config's digest is the
// SHA-256 of that content.
func (p *Private) HasSource(f *api.BundleFile, secrets [][]byte) bool {
	if containsSecret(f.Content, secrets) {
		return true
	}
	digest := fmt.Sprintf("%x", sha256.Sum256(f.Content))
	if p.public[digest] != "" {
		return false
	}
	return p.names[f.Path] || p.digests[digest] || holdsCredential(f.Content, f.Path)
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
