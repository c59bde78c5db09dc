package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/internal/lazyregexp"
)

// A task placeholder in a service's specification stands for a value that differs from task to task.
// The engine fills it in when it assigns a task to a node. Its form is ${orch:task:NAME}, or
// ${orch:task:label:NAME} for a label of the task's node.
const taskPrefix = "${orch:task:"

var taskPlaceholder = lazyregexp.New(`\$\{orch:task:(?:(slot|node|id|service|stack)|label:([^{}]+))\}`)

// TaskNames holds the values for a task's placeholders.
type TaskNames struct {
	Slot    string // "1", or the node's name for a global service
	Node    string // name
	ID      string // "web/app.1#3"
	Service string
	Stack   string
	Label   func(name string) string // value of a label of the task's node, "" if it has none; nil: all are ""
}

// TaskPlaceholder returns the placeholder for one of TaskNames: slot, node, id, service or stack.
func TaskPlaceholder(name string) string { return taskPrefix + name + "}" }

// PerTask reports whether text contains a placeholder, and so differs from task to task.
func PerTask(text string) bool { return strings.Contains(text, taskPrefix) }

// PerNode reports whether text contains a placeholder whose value depends on the task's node.
func PerNode(text string) bool {
	return strings.Contains(text, TaskPlaceholder("node")) || strings.Contains(text, taskPrefix+"label:")
}

// NodeLabelPlaceholder returns the placeholder for a label of the task's node. The name has no braces.
func NodeLabelPlaceholder(name string) string { return taskPrefix + "label:" + name + "}" }

// NodeLabels returns the names of the node labels that texts have placeholders for, in their order and without
// duplicates.
func NodeLabels(texts ...string) []string {
	var names []string
	for _, text := range texts {
		if !PerTask(text) {
			continue
		}
		for _, found := range taskPlaceholder.FindAllStringSubmatch(text, -1) {
			if name := found[2]; name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// UnknownPlaceholder returns the first placeholder in text that Fill doesn't know, or "".
func UnknownPlaceholder(text string) string {
	if !PerTask(text) {
		return ""
	}
	_, rest, found := strings.Cut(taskPlaceholder.ReplaceAllString(text, ""), taskPrefix)
	if !found {
		return ""
	}
	name, _, _ := strings.Cut(rest, "}")
	return taskPrefix + name + "}"
}

// Fill returns text with its placeholders replaced.
func (n TaskNames) Fill(text string) string {
	if !PerTask(text) {
		return text
	}
	values := map[string]string{"slot": n.Slot, "node": n.Node, "id": n.ID, "service": n.Service, "stack": n.Stack}
	return SettleRenamed(taskPlaceholder.ReplaceAllStringFunc(text, func(found string) string {
		m := taskPlaceholder.FindStringSubmatch(found)
		if m[2] != "" && n.Label != nil {
			return n.Label(m[2])
		}
		return values[m[1]]
	}))
}

// FillMap returns m with the placeholders in its values replaced, or m itself if there are none.
func (n TaskNames) FillMap(m map[string]string) map[string]string {
	cloned := false
	for k, v := range m {
		if !PerTask(v) {
			continue
		}
		if !cloned {
			m, cloned = maps.Clone(m), true
		}
		m[k] = n.Fill(v)
	}
	return m
}

func (n TaskNames) fillList(list []string) []string {
	if !slices.ContainsFunc(list, PerTask) {
		return list
	}
	list = slices.Clone(list)
	for i := range list {
		list[i] = n.Fill(list[i])
	}
	return list
}

// TaskTexts returns all texts of a task in which FillSpec replaces placeholders.
func TaskTexts(t *TaskSpec) []string {
	texts := slices.Concat([]string{t.GetHostname()}, t.GetCommand(), t.GetEntrypoint(), t.GetDockerAliases())
	for _, m := range t.GetMounts() {
		texts = append(texts, m.Source)
	}
	for _, s := range t.GetSidecars() {
		texts = append(texts, TaskTexts(s.Task)...)
	}
	return slices.AppendSeq(texts, maps.Values(t.GetEnv()))
}

// FillSpec returns t with its placeholders replaced, or t itself if there are none.
func (n TaskNames) FillSpec(t *TaskSpec) *TaskSpec {
	if !slices.ContainsFunc(TaskTexts(t), PerTask) {
		return t
	}
	t = proto.CloneOf(t)
	t.Hostname, t.Env = n.Fill(t.Hostname), n.FillMap(t.Env)
	t.Command, t.Entrypoint = n.fillList(t.Command), n.fillList(t.Entrypoint)
	t.DockerAliases = n.fillList(t.DockerAliases)
	for _, m := range t.Mounts {
		m.Source, m.Alias = n.Fill(m.Source), n.Fill(m.Alias)
	}
	for _, s := range t.Sidecars {
		s.Task = n.FillSpec(s.Task)
	}
	return t
}

// FillVolume returns v with the placeholders in its name replaced, or v itself if there are none.
func (n TaskNames) FillVolume(v *VolumeSpec) *VolumeSpec {
	if !PerTask(v.Name) {
		return v
	}
	v = proto.CloneOf(v)
	v.Name = n.Fill(v.Name)
	return v
}

// StateName returns a task's state as operators and JSON read it, such as "running".
func StateName(s TaskState) string {
	s = cmp.Or(s, TaskState_TASK_STATE_PENDING)
	return strings.ToLower(strings.TrimPrefix(s.String(), "TASK_STATE_"))
}

// Failure returns why a task failed or isn't ready: first the cause, then the known details, and
// last the command that shows more output, if there is more.
func Failure(t *Task, known ...string) string {
	parts := known
	if m := t.GetStatus().GetMessage(); m != "" {
		parts = append([]string{m}, known...)
	}
	if t.GetStatus().GetMoreOutput() {
		parts = append(slices.Clip(parts), "more: orch logs "+t.Id) // never into the caller's array
	}
	return strings.Join(parts, "; ")
}

// DefaultLogArchiveSize is how many bytes the logs of ended tasks may take on each node, unless an admin has set that.
const DefaultLogArchiveSize = 1 << 30
