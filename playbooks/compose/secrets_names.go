package compose

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

var (
	invalid       = regexp.MustCompile(`[^a-z0-9]+`)
	invalidInName = regexp.MustCompile(`^[^A-Za-z0-9]+|[^A-Za-z0-9._-]+`)
)

// nameOwnSecret names a secret that belongs to the stack.
func (im *importer) nameOwnSecret(s *secret, scope, name string) {
	s.name = im.uniqueSecretName(im.secretName(scope, name), s.at)
}

// externalName returns a name with the stack in it, as such names are those of the cluster.
func (im *importer) externalName(scope, name string) string {
	id := strings.Trim(invalid.ReplaceAllString(strings.ToLower(scope+"-"+name), "-"), "-")
	return fitName(StackName(cmp.Or(im.options.Name, im.project.FormerName, im.project.Name))+"-"+id, "")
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
		return fitName(valid, name)
	}
	return fitName(name, "")
}

// fitName returns a name that isn't too long. It ends with a hash of distinction, unless that is empty.
func fitName(name, distinction string) string {
	if distinction == "" && len(name) <= maxNameLength {
		return name
	}
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(name+" "+distinction)))[:6]
	return strings.TrimPrefix(name[:min(len(name), maxNameLength-len(hash)-1)]+"-"+hash, "-")
}

// uniqueSecretName returns a name that no other secret has. Two have the same one if, say, a variable has two defaults.
func (im *importer) uniqueSecretName(name string, at Place) string {
	for base, i := name, 2; im.secrets.names[name]; i++ {
		name = fitName(base, fmt.Sprint(i, at.Line))
	}
	im.secrets.names[name] = true
	return name
}
