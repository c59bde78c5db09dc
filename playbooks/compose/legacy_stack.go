// Legacy: the name and the labels of a stack that a build before 0.1.0 (5521930) has deployed.

package compose

import (
	"strings"

	"orch/engine/api"
)

// keepsFormerName reports whether the project is deployed under its FormerName, which is not its Name.
func (l *legacy) keepsFormerName() bool {
	deployed := l.target.Stack.GetName()
	return l.project.Run && deployed == StackName(l.project.FormerName) && deployed != StackName(l.project.Name)
}

// IsOtherProject reports whether a deployed stack is known to be that of another project than the one for stack name.
func IsOtherProject(deployed *api.StackSpec, name string) bool {
	project := deployed.GetLabels()[projectLabel]
	return project != "" && project != name
}

// stackName keeps the deployed name. Another one would start a second stack, with empty volumes.
func (l *legacy) stackName() string {
	if l.keepsFormerName() {
		return l.target.Stack.Name
	}
	return l.importer.stackName()
}

func (l *legacy) playbook() *Playbook {
	if l.keepsFormerName() {
		l.note([]string{"name"}, "the stack keeps the name %s, under which it is deployed; to deploy another one, "+
			"set COMPOSE_PROJECT_NAME=%s in .env", l.stackName(), l.project.Name)
	}
	return l.importer.playbook()
}

// stackLabels records which services keep the early translation, for ReadReleases at the next deployment.
func (l *legacy) stackLabels() node {
	if l.target.IsEarlyStack {
		return nil // a new label would plan as a change
	}
	labels := l.importer.stackLabels()
	if labels == nil || len(l.target.EarlyServices) == 0 {
		return labels
	}
	return append(labels.(dict), part{key: text(earlierLabel), value: text(strings.Join(l.target.EarlyServices, " "))})
}
