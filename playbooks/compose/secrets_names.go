package compose

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"

	"orch/internal/lazyregexp"
)

var (
	invalidInLabel = lazyregexp.New(`[^a-z0-9]+`)
	invalidInName  = lazyregexp.New(`^[^A-Za-z0-9]+|[^A-Za-z0-9._-]+`)
)

// nameOwnSecret names a secret that belongs to the stack.
func (im *importer) nameOwnSecret(s *secret, scope, name string) {
	s.name = im.uniqueSecretName(im.secretName(scope, name), s.at)
}

// externalName returns a name such as shop-db-password. It has the stack in it, because external secrets share one
// namespace. It prefers FormerName, so that a secret that somebody has already created is still found.
func (im *importer) externalName(scope, name string) string {
	stack := StackName(cmp.Or(im.options.Name, im.project.FormerName, im.project.Name))
	return fitName(stack + "-" + dashed(scope+"-"+name))
}

// dashed returns a name in lowercase, with a dash for each run of characters that a DNS label can't have.
func dashed(name string) string {
	return strings.Trim(invalidInLabel.ReplaceAllString(strings.ToLower(name), "-"), "-")
}

// fitName shortens a name that is too long.
func fitName(name string) string {
	if len(name) <= maxNameLength {
		return name
	}
	return withHash(name, "")
}

// withHash returns the start of a name, followed by a hash of the whole name and of what distinguishes it from others.
func withHash(name, distinction string) string {
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(name+" "+distinction)))[:6]
	return strings.TrimPrefix(truncated(name, maxNameLength-len(hash)-1)+"-"+hash, "-") // name may be empty
}

// secretName returns a name in the stack, such as DB_PASSWORD or web.API_KEY. A playbook may read several projects.
func (im *importer) secretName(scope, name string) string {
	if scope != "" {
		name = scope + "." + name
	}
	if im.options.Module {
		name = im.steps.stackName() + "." + name
	}
	if valid := invalidInName.ReplaceAllString(name, ""); valid != name {
		return withHash(valid, name) // two names may differ only in the characters that were removed
	}
	return fitName(name)
}

// uniqueSecretName returns a name that no other secret has. Two have the same one if, say, a variable has two defaults.
func (im *importer) uniqueSecretName(name string, at Place) string {
	for base, i := name, 2; im.secrets.names[name]; i++ {
		name = withHash(base, fmt.Sprint(i, at.Line))
	}
	im.secrets.names[name] = true
	return name
}
