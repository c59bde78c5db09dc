package builtins

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

// taskAttributes document task, whose attributes are placeholders.
var taskAttributes = []*Func{
	{Name: "task", Returns: "task", attribute: true,
		Doc: "Per-task values, for use in strings.\n" +
			"They work in a service's hostname, env, labels, command and entrypoint, in volume names, in the paths " +
			"of bind(), and in the content of configs. Each is a placeholder that is filled in when a task is " +
			"created, so a playbook can join it with other strings, but can't compare it or calculate with it.\n" +
			"A volume whose name contains task.slot is a separate volume for each slot.",
		Example: `data = volume("kafka-" + task.slot)
kafka = service("kafka", image = "kafka:4", replicas = 3, hostname = "kafka-" + task.slot,
    env = {"BROKER_ID": task.slot}, mounts = [mount(data, "/data")])`},
	{Name: "task.slot", Returns: "str", attribute: true,
		Doc: "The slot's number within its service, starting at \"1\".\n" +
			"It stays the same when a task is replaced. For a global service, it is the node's name."},
	{Name: "task.node", Returns: "str", attribute: true, Doc: "Name of the node that the task runs on."},
	{Name: "task.id", Returns: "str", attribute: true,
		Doc: `The task's ID, "STACK/SERVICE.SLOT#ATTEMPT"; each replacement has a new one.`},
	{Name: "task.service", Returns: "str", attribute: true, Doc: "Name of the task's service."},
	{Name: "task.stack", Returns: "str", attribute: true, Doc: "Name of the task's stack."},
	nodeLabelFunc,
}

var nodeLabelFunc = &Func{
	Name: "task.node_label", Returns: "str",
	Doc: "Value of a label on the node that the task runs on.\n" +
		"It is empty on nodes without the label, and `orch plan` and `orch deploy` warn about such nodes. A running " +
		"task keeps the value that it started with. A volume name can't contain it, because labels can change.",
	Params: []Param{
		{Name: "name", Kind: checked(textKind, checkLabel), Position: true,
			Doc: "Name of the label, as in `orch node label NODE NAME=VALUE`."},
	},
	Example: `env = {"ZONE": task.node_label("zone"), "NODE": task.node}`,
	build: func(c *call) (starlark.Value, error) {
		if c.bad {
			return starlark.String(""), nil
		}
		return starlark.String(api.NodeLabelPlaceholder(c.str("name"))), nil
	},
}

func checkLabel(name string) error {
	if label, ok := strings.CutPrefix(name, "node.labels."); ok && label != "" {
		return hinted{fmt.Sprintf(" must be the label's own name, not %q", name), fmt.Sprintf("write %q", label)}
	}
	if name == "" || strings.ContainsAny(name, "{}= ") {
		return hinted{fmt.Sprintf(` must be a label's name such as "zone", not %q`, name), ""}
	}
	return nil
}

// taskModule returns the value of task.
func taskModule() starlark.Value {
	members := starlark.StringDict{}
	for _, f := range taskAttributes[1:] {
		name := strings.TrimPrefix(f.Name, "task.")
		if f.IsFunction() {
			members[name] = f.builtin()
		} else {
			members[name] = starlark.String(api.TaskPlaceholder(name))
		}
	}
	return NewModule("task", members)
}

// placeholderHint lists what playbooks write in texts that differ from task to task.
const placeholderHint = `write "kafka-" + task.slot; also task.node, task.node_label(NAME), task.id, task.service ` +
	"and task.stack"

// checkPlaceholders refuses placeholders such as task.slot if p can't differ from task to
// task, and the values of secrets wherever others could read them.
func (p *Param) checkPlaceholders(x any) error {
	if !p.Secrets && anyText(x, api.HasSecret) {
		return hinted{" can't contain a secret's value, as others could read it there",
			"put the value into env, a command or a config, or give the program the secret's .path"}
	}
	if !p.PerTask {
		if anyText(x, api.PerTask) {
			return errors.New(" can't differ from task to task: `orch doc task` lists what can")
		}
		return nil
	}
	unknown := ""
	anyText(x, func(text string) bool {
		unknown = api.UnknownPlaceholder(text)
		return unknown != ""
	})
	if unknown != "" {
		return hinted{" has the unknown placeholder " + unknown, placeholderHint}
	}
	return nil
}

// asOneTask returns a text as one task might have it, and other values as they are.
func asOneTask(x any) any {
	switch x := x.(type) {
	case string:
		return oneTask.Fill(braces.ReplaceAllString(x, "1"))
	case starlark.String:
		return starlark.String(asOneTask(string(x)).(string))
	}
	return x
}

// oneTask stands for any task where a text's form is checked.
var oneTask = api.TaskNames{
	Slot: "1", Node: "n", ID: "t", Service: "s", Stack: "s", Label: func(string) string { return "l" },
}

// anyText reports whether is holds for a text in a parameter's value.
func anyText(x any, is func(string) bool) bool {
	switch x := x.(type) {
	case string:
		return is(x)
	case starlark.String:
		return is(string(x))
	case []string:
		return slices.ContainsFunc(x, is)
	case []any:
		return slices.ContainsFunc(x, func(x any) bool { return anyText(x, is) })
	case map[string]string:
		for k, v := range x {
			if is(k) || is(v) {
				return true
			}
		}
	}
	return false
}
