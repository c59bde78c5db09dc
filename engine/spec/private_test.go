package spec_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

// withConfig returns a stack whose service mounts one config.
func withConfig(name, path string, mode uint32, content string) *api.StackSpec {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	ref := &api.FileRef{Name: name, Path: path, Mode: mode, Digest: digest}
	return &api.StackSpec{
		Name:     "s",
		Services: []*api.ServiceSpec{{Name: "web", Task: &api.TaskSpec{Configs: []*api.FileRef{ref}}}},
		Configs:  []*api.ConfigSpec{{Name: name, Content: []byte(content), Digest: digest}},
	}
}

func TestWhichConfigsArePrivate(t *testing.T) {
	seeded := withConfig("c", "c", 0o600, "text")
	seeded.Volumes, seeded.Services = []*api.VolumeSpec{{Files: seeded.Services[0].Task.Configs}}, nil
	link := withConfig("c", "/dir/c", 0, "target")
	link.Services[0].Task.Configs[0].IsLink = true
	for why, c := range map[string]struct {
		stack *api.StackSpec
		want  bool
	}{
		"ordinary":            {withConfig("c", "/c", 0o444, "listen 80;"), false},
		"settings":            {withConfig("c", "/c", 0o644, "[main]\nLEVEL=debug\n"), false},
		"only comments":       {withConfig("c", "/c", 0o644, "# nothing\n"), false},
		"certificate":         {withConfig("c", "/c.pem", 0o444, "-----BEGIN CERTIFICATE-----"), false},
		"link":                {link, false},
		"too short a secret":  {withConfig("c", "/c", 0o444, "abc"), false},
		"owner only":          {withConfig("c", "/c", 0o600, "text"), true},
		"owner and group":     {withConfig("c", "/c", 0o440, "text"), true},
		"file of a volume":    {seeded, true},
		"env by its path":     {withConfig("c", "/app/.env.local", 0o444, "a: b"), true},
		"env by its name":     {withConfig("prod.env", "/c", 0o444, "a: b"), true},
		"env by its content":  {withConfig("c", "/c", 0o444, "# ours\r\n\r\nA=1\r\nexport B=2\r\n"), true},
		"key store":           {withConfig("c", "/site.P12", 0o444, "\x30\x82"), true},
		"PEM key":             {withConfig("c", "/c", 0o444, "cert\n-----BEGIN EC PRIVATE KEY-----\n"), true},
		"key in JSON":         {withConfig("c", "/c", 0o444, `{"k": "-----BEGIN PRIVATE KEY-----\n"}`), true},
		"secret of the stack": {withConfig("c", "/c", 0o444, "door: hunter2;"), true},
		"credential":          {withConfig("c", "/c", 0o444, "password: tiger"), true},
		"declared private":    {declared(true, withConfig("c", "/c", 0o444, "listen 80;")), true},
		"declared public":     {declared(false, withConfig("c", "/.env", 0o400, "PASSWORD=tiger")), false},
		"public, with secret": {declared(false, withConfig("c", "/c", 0o444, "door: hunter2")), true},
	} {
		private := spec.NewPrivate().Add(c.stack, []byte("hunter2\n"), []byte("abc"))
		require.Equal(t, c.want, private.Has(c.stack.Configs[0]), why)
		require.Equal(t, c.want, string(private.Conceal(c.stack).Configs[0].Content) == spec.Withheld, why)
		require.NotEqual(t, spec.Withheld, string(c.stack.Configs[0].Content), "%s: the stack was changed", why)
	}
}

// 0.1.0 gave each file of a Compose project the mode 0444, so any of them may have been 0600.
func TestAFileOfUnknownModeIsPrivateUntilItChanges(t *testing.T) {
	old, next := withConfig("c", "/c", 0o444, "text-1"), withConfig("c", "/c", 0o644, "text-2")
	old.Labels = map[string]string{spec.ComposeLabel: "s"}
	next.Labels, next.Services[0].Labels = old.Labels, map[string]string{spec.ComposeSemanticsLabel: "2"}
	private := spec.NewPrivate().Add(old).Add(next)
	require.True(t, private.Has(old.Configs[0]))
	require.False(t, private.Has(next.Configs[0]))
	require.NotContains(t, fmt.Sprint(spec.Changes(old, next)), "text-")
}

func TestChangesShowNeitherSideOfAPrivateConfig(t *testing.T) {
	open, closed := withConfig("c", "/c", 0o444, "text-1"), withConfig("c", "/c", 0o400, "text-2")
	copied := withConfig("c", "/c", 0o444, "text-3") // of a file that is private under another name
	copied.Configs = append(copied.Configs, withConfig("d.env", "/d", 0o444, "text-3").Configs...)
	for _, pair := range [][2]*api.StackSpec{{open, closed}, {closed, open}, {copied, open}, {open, copied}} {
		changes := fmt.Sprint(spec.Changes(pair[0], pair[1]))
		require.Contains(t, changes, spec.Withheld)
		require.NotContains(t, changes, "text-")
	}
	require.Contains(t, fmt.Sprint(spec.Changes(open, withConfig("c", "/c", 0o444, "text-4"))), "text-4")
}

// declared sets the argument `private` of a stack's config.
func declared(isPrivate bool, s *api.StackSpec) *api.StackSpec {
	s.Configs[0].Private = &isPrivate
	return s
}

func TestWhatADeclarationMeansForEarlierReleases(t *testing.T) {
	file := func(name, content string) *api.StackSpec { return withConfig(name, "/c", 0o444, content) }
	for why, c := range map[string]struct {
		old, next         *api.StackSpec
		wantOld, wantNext bool
	}{
		"True hides other versions":  {file("c", "one"), declared(true, file("c", "two")), true, true},
		"True hides deleted files":   {file("dir/a", "one"), declared(true, file("dir/b", "two")), true, true},
		"True takes back False":      {declared(false, file("c", "one")), declared(true, file("c", "two")), true, true},
		"a guess takes back False":   {declared(false, file("c", "A=1")), file("c", "A=2"), true, true},
		"True outlasts its removal":  {declared(true, file("c", "one")), file("c", "two"), true, true},
		"False shows the same text":  {file("c", "A=1"), declared(false, file("c", "A=1")), false, false},
		"False shows no other texts": {file("c", "A=1"), declared(false, file("c", "A=2")), true, false},
	} {
		private := spec.NewPrivate().Add(c.old).Add(c.next)
		require.Equal(t, c.wantOld, private.Has(c.old.Configs[0]), why)
		require.Equal(t, c.wantNext, private.Has(c.next.Configs[0]), why)
		source := &api.BundleFile{Path: "source", Content: c.next.Configs[0].Content}
		require.Equal(t, c.wantNext, private.HasSource(source, nil), why)
	}
}
