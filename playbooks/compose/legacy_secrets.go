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

// FormerSecret returns the name of the cluster's secret that an early build has created in place of the stack's own
// secret of this name. It returns "" if there is none, or if the stack already has its own.
func (t *Target) FormerSecret(name string, o SecretOrigin) string {
	if len(t.Secrets) == 0 || t.declaresOwn(name) {
		return ""
	}
	for _, site := range o.Sites {
		if candidates := t.formerAt(site, o); len(candidates) == 1 {
			return candidates[0]
		}
	}
	// No site has identified it, so only its name is left. If NAME-2 exists too, two secrets have competed for that
	// name, and nothing says which of them got it.
	_, exists := t.Secrets[o.Name]
	_, isAmbiguous := t.Secrets[o.Name+"-2"]
	if !exists || isAmbiguous {
		return ""
	}
	isUsed := t.declaresExternal(o.Name)
	if isUsed && len(o.Sites) > 0 {
		return "" // the stack uses it, but it wasn't found where this secret is
	}
	if !isUsed && o.Literal {
		return "" // it may be left from another service with a variable of the same name
	}
	return o.Name
}

// formerAt returns the cluster's secrets that are deployed at a site, and that may stand for a secret of the project.
func (t *Target) formerAt(site SecretSite, o SecretOrigin) []string {
	task := t.task(site.Service)
	used := api.SecretsIn(task.GetEnv()[site.Key])
	for _, ref := range task.GetSecrets() {
		if site.Path != "" && ref.Path == site.Path {
			used = append(used, ref.Name)
		}
	}
	var candidates []string
	for _, name := range used {
		// A secret got a number if its name was taken, and a literal may have shared the name of any other secret.
		nameFits := o.Literal || isNumbered(name, o.Name)
		if t.declaresExternal(name) && nameFits {
			candidates = append(candidates, name)
		}
	}
	return slices.Compact(candidates)
}

func (t *Target) declaresExternal(name string) bool { return t.deployedSecret(name).GetExternal() }

// task returns the tasks of a deployed service or sidecar, or nil.
func (t *Target) task(name string) *api.TaskSpec {
	if t.tasks == nil {
		t.tasks = map[string]*api.TaskSpec{}
		for _, s := range t.Stack.GetServices() {
			t.tasks[s.Name] = s.Task
			for _, sidecar := range s.Task.GetSidecars() {
				t.tasks[sidecar.Name] = &api.TaskSpec{Env: sidecar.Task.GetEnv(), Secrets: s.Task.Secrets}
			}
		}
	}
	return t.tasks[name]
}

// isNumbered reports whether a name is base, or base with a number.
func isNumbered(name, base string) bool {
	number, ok := strings.CutPrefix(name, base+"-")
	return name == base || (ok && isDigits(number))
}

// nameOwnSecret lets a secret stay the cluster's, unless the project has the same value.
func (l *legacy) nameOwnSecret(s *secret, scope, name string) {
	l.importer.nameOwnSecret(s, scope, name)
	former := l.target.FormerSecret(s.name, s.origin)
	if former == "" {
		return
	}
	hasSameValue := l.target.Secrets[former]
	mustKeepName := l.isUsedByEarlyService(former) // another name would replace tasks
	if hasSameValue && !mustKeepName {
		return
	}
	s.name = former
	s.external = true
	if !s.known || hasSameValue {
		return
	}
	former = cmp.Or(l.target.OwnValues[former], former)
	later := ", and every later change"
	if mustKeepName {
		later = ""
	}
	l.notes = append(l.notes, Note{Place: s.at, Text: "the value here is NOT used, as the cluster's secret " +
		former + " has another one. To use it" + later + ", give it to `orch secret rotate " + former +
		" --from -` and deploy again"})
}

func (l *legacy) clusterHasSecret(variable string, sites []SecretSite) bool {
	origin := SecretOrigin{Name: l.externalName("", variable), Sites: sites}
	return l.importer.clusterHasSecret(variable, sites) ||
		l.target.FormerSecret(l.secretName("", variable), origin) != ""
}
