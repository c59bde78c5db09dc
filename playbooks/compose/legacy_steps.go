// Legacy: what builds before 0.1.0 (5521930) and 0.1.0 (2a761d3) have deployed.
//
// An upgrade must restart no task, and an unchanged file must plan no change. So a deployed service keeps the
// translation that it was deployed with, until its tasks are replaced anyway. There are two older translations:
//
//   - The early one is that of builds before 0.1.0 (legacy_builds.go, Target.EarlyServices).
//   - The released one is that of 0.1.0 (legacy_release.go, Target.ReleasedServices). It also applies to clusters
//     with old engines, and to projects that are made from Swarm's services or from flags.
//
// legacy_target.go decides which services keep them. The other legacy files wrap the steps of steps.go by topic.

package compose

// legacy wraps today's steps. Each wrapper calls the importer's method of the same name, unless an older translation
// applies.
type legacy struct {
	*importer
	target *Target

	shellEnv map[*service][]pair // the variables that variableWith has added
	trimmed  map[string][]string // the result of trimmedSecrets; nil until it is needed
}

// withLegacy returns the steps of an import.
func withLegacy(im *importer) steps {
	return &legacy{importer: im, target: &im.options.Target, shellEnv: map[*service][]pair{}}
}

// serviceAt returns the service that a key path leads to or through.
func (l *legacy) serviceAt(path []string) *service { return l.byName[path[1]] }
