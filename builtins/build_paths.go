package builtins

import (
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

func checkContext(s string) error {
	switch {
	case s == "":
		return hinted{" is empty", `write "." for the playbook's folder`}
	case strings.Contains(s, "://") || strings.HasPrefix(s, "git@"):
		return hinted{fmt.Sprintf(" must be a folder, not the URL %q", s), "check it out next to the playbook"}
	case strings.HasPrefix(s, "@"):
		return hinted{fmt.Sprintf(" %q can't name a package: only the package itself can build from its files", s),
			fmt.Sprintf("for a folder of that name, write %q", "./"+s)}
	}
	return checkRelative(strings.TrimPrefix(s, "//"), "the playbook file")
}

func checkNamedContext(s string) error {
	if strings.HasPrefix(s, spec.ImageContext) {
		return nil
	}
	return checkContext(s)
}

func checkDockerfile(s string) error {
	if path.Clean(s) == "." || strings.Contains(s, "://") {
		return hinted{fmt.Sprintf(" must be the path of a file, not %q", s), ""}
	}
	return checkRelative(s, "the context")
}

// checkRelative refuses paths that would mean something else on another machine.
func checkRelative(s, to string) error {
	isInHome := s == "~" || strings.HasPrefix(s, "~/")
	if path.IsAbs(s) || isInHome || strings.Contains(s, `\`) {
		return hinted{fmt.Sprintf(" must be a path relative to %s, with slashes, not %q", to, s), ""}
	}
	return nil
}

// packageOf returns the package that a file belongs to, or "", and the file's path in it.
func packageOf(file string) (pkg, inside string) {
	if name, inside, ok := strings.Cut(file, "//"); ok && strings.HasPrefix(name, "@") {
		return name[1:], inside
	}
	return "", file
}

// locate sets the paths of a build whose context was written in the file from, and confines packages. What counts is
// the file that has the call, whoever called its function: an operator passes a package a build, not a path.
func (c *call) locate(b *api.BuildSpec, from string) {
	const instead = "call build() in the playbook, and pass its result to the package"
	pkg, file := packageOf(from)
	caller, _ := packageOf(c.at.Filename()) // it only differs from pkg in a call of with_
	usesOperatorsMachine := b.Image != "" || len(b.Command) > 0 || len(b.Secrets) > 0
	switch {
	case caller != "" && caller != pkg:
		c.errorf("", "a package can't change a build that it didn't declare: %s", instead)
	case pkg != "" && usesOperatorsMachine:
		c.errorf("", "a package's build can't run commands, or use your images, variables or files: %s", instead)
	}
	written := c.str("context")
	if c.has("dockerfile") && path.Clean(c.str("dockerfile")) != "Dockerfile" {
		b.Dockerfile = path.Clean(c.str("dockerfile"))
	}
	if written == "" || c.bad {
		return
	}
	context := fromRoot(file, written)
	if pkg == "" {
		b.Context = c.fromPlaybook(context)
		return
	}
	if !filepath.IsLocal(context) || !filepath.IsLocal(path.Join(context, b.Dockerfile)) {
		c.errorf("", "a package can't build from outside its own folder: %s", instead)
		return
	}
	if spec.IsLibrary(from) { // its files are in the program that builds
		b.Context = spec.LibraryPrefix + context
		return
	}
	if c.run.CheckPackage != nil {
		if err := c.run.CheckPackage(pkg); err != nil {
			c.errorf("context", "cannot build from package %q: %v", pkg, err)
		}
	}
	b.Within = c.fromPlaybook(path.Join("vendor", pkg))
	b.Context = path.Join(b.Within, context)
}

// fromRoot converts a path that is written in a file to one from the root, or from the folder of the file's package.
func fromRoot(file, written string) string {
	if rest, ok := strings.CutPrefix(written, "//"); ok {
		return path.Clean(rest)
	}
	return path.Join(path.Dir(file), written)
}

// locateNamed sets the named contexts of a located build. spec.CheckBuild confines a package to its folder.
func (c *call) locateNamed(b *api.BuildSpec, from, namedFrom string) {
	named := c.dict("contexts")
	if len(named) == 0 || c.bad {
		return
	}
	pkg, file := packageOf(namedFrom)
	if owner, _ := packageOf(from); owner != pkg {
		c.errorf("", "a package's build can't share contexts with another's: call build() in the playbook, and pass "+
			"its result to the package")
		return
	}
	b.Contexts = map[string]string{}
	for _, name := range sortedKeys(named) {
		switch written := named[name]; {
		case strings.HasPrefix(written, spec.ImageContext):
			b.Contexts[name] = written
		case pkg == "":
			b.Contexts[name] = c.fromPlaybook(fromRoot(file, written))
		default:
			b.Contexts[name] = path.Join(b.Within, fromRoot(file, written))
		}
	}
}

// locateSSHAndCaches resolves the paths of SSH keys and caches like secret files. Packages may have none.
func (c *call) locateSSHAndCaches(b *api.BuildSpec, from string) {
	locate := func(file string) string { return c.secretFile(from, file) }
	for _, ssh := range c.strings("ssh") {
		if id, file, ok := strings.Cut(ssh, "="); ok && !strings.HasPrefix(file, "~/") {
			ssh = id + "=" + locate(file)
		}
		b.Ssh = append(b.Ssh, ssh)
	}
	for _, cache := range c.strings("cache_from") {
		b.CacheFrom = append(b.CacheFrom, spec.MapCacheFolder(cache, locate))
	}
	for _, cache := range c.strings("cache_to") {
		b.CacheTo = append(b.CacheTo, spec.MapCacheFolder(cache, locate))
	}
}

// secretFile returns the file of a secret that the file from declares. Those of a Compose file start in its folder.
func (c *call) secretFile(from, file string) string {
	if file == "" || path.IsAbs(file) || !c.run.Composed[from] {
		return file
	}
	return c.fromPlaybook(path.Join(path.Dir(from), file))
}

// fromPlaybook converts a path from the root to one from the folder of the root playbook.
func (c *call) fromPlaybook(p string) string {
	rel, err := filepath.Rel(path.Dir(c.run.Root), p)
	if err != nil {
		c.errorf("context", "%v", err)
	}
	return filepath.ToSlash(rel)
}
