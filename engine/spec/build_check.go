package spec

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// maxBuild is the size of a build's declaration, in bytes. Each assignment of a task carries it.
const maxBuild = 64 << 10

// architectures lists Linux's architectures, as Go and images name them.
var architectures = strings.Fields(
	"386 amd64 arm arm64 loong64 mips mips64 mips64le mipsle ppc64 ppc64le riscv64 s390x")

// otherArchitectures maps the names of uname(1), and Docker's default variants, to architectures.
var otherArchitectures = map[string]string{
	"x86_64": "amd64", "amd64/v1": "amd64", "aarch64": "arm64", "arm64/v8": "arm64", "arm/v7": "arm",
}

// ParsePlatform returns the full name of a platform: "linux/arm64" for "arm64", "aarch64" or "linux/arm64/v8".
func ParsePlatform(s string) (platform string, ok bool) {
	arch := strings.TrimPrefix(s, "linux/")
	arch = cmp.Or(otherArchitectures[arch], arch)
	return "linux/" + arch, slices.Contains(architectures, arch)
}

func isPlatform(s string) bool {
	full, ok := ParsePlatform(s)
	return ok && full == s
}

var (
	buildWord     = lazyregexp.New(`^[a-zA-Z0-9_][a-zA-Z0-9_.-]*$`)
	imageWord     = lazyregexp.New(`^[a-z0-9][a-z0-9_./-]*([:@][a-zA-Z0-9_./:@-]+)?$`)
	storedImageID = lazyregexp.New(`^sha256:[0-9a-f]{64}$`)
)

// CheckBuild returns the first reason why a build is invalid, or nil.
func CheckBuild(b *api.BuildSpec) error {
	ways := 0
	for _, given := range []bool{b.Context != "", b.Image != "", len(b.Command) > 0} {
		if given {
			ways++
		}
	}
	hasDockerfileOptions := b.Dockerfile != "" || b.Target != "" || len(b.Args)+len(b.Secrets) > 0
	switch {
	case ways != 1:
		return errors.New("give exactly one of context, image and command")
	case b.Context == "" && hasDockerfileOptions:
		return errors.New("dockerfile, target, args and secrets need a context")
	case b.Context == "" && len(b.Contexts)+len(b.Ssh)+len(b.CacheFrom)+len(b.CacheTo) > 0:
		return errors.New("contexts, ssh, cache_from and cache_to need a context")
	case len(b.Command) > 0 && b.Command[0] == "":
		return errors.New("command must start with a program")
	case strings.HasPrefix(b.Image, "-"):
		return fmt.Errorf("%q is not an image name", b.Image)
	case b.Target != "" && !buildWord.MatchString(b.Target):
		return fmt.Errorf("target %q is not the name of a stage, as in `FROM image AS name`", b.Target)
	case proto.Size(b) > maxBuild:
		return fmt.Errorf("its arguments are larger than %d KiB: put large values into files of the context",
			maxBuild>>10)
	}
	for _, name := range slices.Sorted(maps.Keys(b.Args)) {
		if name == "" || strings.Contains(name, "=") {
			return fmt.Errorf("args has the name %q: a name can't be empty or contain =", name)
		}
	}
	for i, p := range b.Platforms {
		isInOrder := i == 0 || b.Platforms[i-1] < p
		if !isPlatform(p) || !isInOrder {
			return fmt.Errorf("platforms must be sorted, distinct and like linux/arm64, which %q is not", p)
		}
	}
	for _, cache := range slices.Concat(b.CacheFrom, b.CacheTo) {
		if _, err := ParseBuildCache(cache); err != nil {
			return err
		}
	}
	if err := checkBuildSecrets(b.Secrets); err != nil {
		return err
	}
	if err := checkBuildSSH(b.Ssh); err != nil {
		return err
	}
	return checkBuildPaths(b)
}

func checkBuildSSH(all []string) error {
	seen := map[string]bool{}
	for _, ssh := range all {
		id, file, hasFile := strings.Cut(ssh, "=")
		isOneFile := file != "" && !strings.Contains(file, ",")
		switch {
		case !buildWord.MatchString(id), hasFile && !isOneFile:
			return fmt.Errorf(`ssh has %q: write "default" for your agent, or "ID=PATH" for one key`, ssh)
		case seen[id]:
			return fmt.Errorf("ssh has the id %q twice", id)
		}
		seen[id] = true
	}
	return nil
}

func checkBuildSecrets(secrets []*api.BuildSecret) error {
	for i, s := range secrets {
		switch {
		case !buildWord.MatchString(s.GetId()):
			return fmt.Errorf("secrets has the id %q: use letters, digits, '_', '.' and '-'", s.GetId())
		case i > 0 && secrets[i-1].Id >= s.Id:
			return fmt.Errorf("secrets must be sorted and distinct, which %q is not", s.Id)
		case (s.Env == "") == (s.File == ""):
			return fmt.Errorf("secret %q needs either a variable or a file", s.Id)
		}
	}
	return nil
}

// checkBuildPaths checks the form of a build's paths, and that a package's build stays in its folder. Only the machine
// that builds can see links. If a package of playbooks declares the build, b.Within is that package's folder. The
// library is the playbooks that come with orch.
func checkBuildPaths(b *api.BuildSpec) error {
	folders := []string{strings.TrimPrefix(b.Context, LibraryPrefix)}
	usesOneFolder := fs.ValidPath(folders[0]) && b.Dockerfile == "" && len(b.Contexts) == 0
	if IsLibrary(b.Context) && !usesOneFolder {
		return errors.New("a build of the library can only use one of its folders, with the Dockerfile in that")
	}
	for _, name := range slices.Sorted(maps.Keys(b.Contexts)) {
		switch value, isImage := strings.CutPrefix(b.Contexts[name], ImageContext); {
		case !imageWord.MatchString(name):
			return fmt.Errorf("contexts has the name %q: use a lowercase name, like that of an image", name)
		case value == "", isImage && !imageWord.MatchString(value):
			return fmt.Errorf("the context %q must be a folder, or %s and an image's name", name, ImageContext)
		case !isImage:
			folders = append(folders, value)
		}
	}
	for _, p := range append(folders, b.Dockerfile, b.Within) {
		if p != "" && !isCleanRelative(p) {
			return fmt.Errorf("%q is not a clean relative path", p)
		}
	}
	if b.Within != "" {
		return checkPackageBuild(b, folders)
	}
	return nil
}

func isCleanRelative(p string) bool {
	return !path.IsAbs(p) && p == path.Clean(p) && !strings.ContainsAny(p, "\\\x00")
}

// checkPackageBuild checks that a build which a package declares uses nothing of the operator's, and that its folders
// are inside the package's, b.Within.
func checkPackageBuild(b *api.BuildSpec, folders []string) error {
	isOutside := func(p string) bool {
		// The paths are clean, so ".." can only be at their start. It follows the prefix if Within is "..", and p is
		// "../..".
		rest, ok := strings.CutPrefix(p+"/", b.Within+"/")
		return !ok || strings.HasPrefix(rest, "../")
	}
	switch {
	case b.Context == "" || len(b.Secrets) > 0:
		return errors.New("a package's build can't run commands, or use your images, variables or files")
	case len(b.Ssh)+len(b.CacheFrom)+len(b.CacheTo) > 0:
		return errors.New("a package's build can't use your SSH keys or caches")
	case slices.ContainsFunc(folders, isOutside) || isOutside(path.Join(b.Context, b.Dockerfile)):
		return errors.New("a package can't build from outside its own folder")
	}
	return nil
}

// checkTaskBuild checks the build and the stored images of a task or a sidecar. A sidecar is named as in Programs.
func (v *validator) checkTaskBuild(origin, name string, t *api.TaskSpec) {
	if t.GetBuild() == nil {
		if len(t.GetImages()) > 0 {
			v.problem(origin, "service %q: has stored images, but no build", name)
		}
		return
	}
	if t.Runtime != api.RuntimeDocker {
		v.problem(origin, "service %q: a build needs runtime \"docker\"", name)
	}
	if err := CheckBuild(t.Build); err != nil {
		v.problem(origin, "service %q: invalid build: %v", name, err)
	}
	for i, image := range t.Images {
		switch {
		case !isPlatform(image.GetPlatform()):
			v.problem(origin, "service %q: %q is not a platform such as linux/arm64", name, image.GetPlatform())
		case !storedImageID.MatchString(image.Id):
			v.problem(origin, "service %q: %q is not the id of an image", name, image.Id)
		case i > 0 && t.Images[i-1].GetPlatform() >= image.Platform:
			v.problem(origin, "service %q: its images must be sorted by platform, with one for each", name)
		}
	}
}
