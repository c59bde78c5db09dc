// Legacy: the secrets that builds before 0.1.0 (5521930) have created.

package compose

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
)

// Earlier versions of orch made the secrets of a Compose file secrets of the cluster, and never changed them. So such
// a secret may have been rotated, or created with a value that the project doesn't have. It stays in use until the
// project has the same value; only then is it safe to let the project's value win.

// SecretOrigin finds the secret of the cluster that an earlier version of orch used for a secret of a project.
type SecretOrigin struct {
	Name    string // that it had, unless another secret had that first and it got a number
	Sites   []SecretSite
	Literal bool // its value is written in the project, so it may have shared the name of any other secret
}

// SecretSite is where a service has a secret: in the variable Key, or in the file at Path.
type SecretSite struct{ Service, Key, Path string }

// Former returns the name of the cluster's secret that stands for a secret of the stack so far, or "".
func (t *Target) Former(name string, o SecretOrigin) string {
	if len(t.Secrets) == 0 || t.declares(name, false) {
		return ""
	}
	for _, at := range o.Sites {
		task := t.task(at.Service)
		used := api.SecretsIn(task.GetEnv()[at.Key])
		for _, ref := range task.GetSecrets() {
			if at.Path != "" && ref.Path == at.Path {
				used = append(used, ref.Name)
			}
		}
		used = slices.DeleteFunc(used, func(name string) bool {
			return !t.declares(name, true) || !o.Literal && !isNumbered(name, o.Name)
		})
		if used = slices.Compact(used); len(used) == 1 {
			return used[0]
		}
	}
	// The name alone only tells if no other secret of the project can have had it.
	_, exists := t.Secrets[o.Name]
	_, isAmbiguous := t.Secrets[o.Name+"-2"]
	isUsed := t.declares(o.Name, true)
	if !exists || isAmbiguous || isUsed && len(o.Sites) > 0 || o.Literal && !isUsed {
		return ""
	}
	return o.Name
}

// isNumbered reports whether a name is base, or base with a number.
func isNumbered(name, base string) bool {
	number, ok := strings.CutPrefix(name, base+"-")
	return name == base || ok && strings.Trim(number, "0123456789") == ""
}

// keepFormer lets a secret stay that of the cluster, unless the project has the same value.
func (im *importer) keepFormer(s *secret) {
	t := &im.options.Target
	former := t.Former(s.name, s.origin)
	isKept := im.isInEarlierUse(former) // another name would replace tasks
	if former == "" || t.Secrets[former] && !isKept {
		return
	}
	s.name, s.external = former, true
	if s.known && !t.Secrets[former] {
		former = cmp.Or(t.OwnValues[former], former)
		later := ", and every later change"
		if isKept {
			later = ""
		}
		im.notes = append(im.notes, Note{Place: s.at, Text: "the value here is NOT used, as the cluster's secret " +
			former + " has another one. To use it" + later + ", give it to `orch secret rotate " + former +
			" --from -` and deploy again"})
	}
}

// keepsSecret reports whether the cluster has a value for a variable that isn't set here.
func (im *importer) keepsSecret(variable string, sites []SecretSite) bool {
	t, name := &im.options.Target, im.secretName("", variable)
	return t.declares(name, false) ||
		t.Former(name, SecretOrigin{Name: im.externalName("", variable), Sites: sites}) != ""
}
