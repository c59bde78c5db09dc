package builtins

import (
	"fmt"
	"strings"

	"go.starlark.net/starlark"

	"orch/internal/lazyregexp"
)

var verbatimFunc = &Func{
	Name: "verbatim", Returns: "str",
	Doc: "Marks the templates in a string as meant for the program in the task.\n" +
		"orch never fills in {{ }}, so it warns about templates that look like Docker Swarm's, such as " +
		"{{.Service.Name}}. This function returns the string unchanged, and silences the warning wherever the " +
		"playbook uses these templates afterwards. For per-task values, see `orch doc task`.",
	Params: []Param{
		{Name: "text", Kind: textKind, Position: true, PerTask: true, Secrets: true,
			Doc: "String that contains templates."},
	},
	Example: `env = {"RULE": verbatim("Host({{ .Service.Name }}.example.com)")}`,
	build: func(c *call) (starlark.Value, error) {
		text := c.str("text")
		if c.run.verbatim == nil {
			c.run.verbatim = map[string]bool{}
		}
		for _, template := range braces.FindAllString(text, -1) {
			c.run.verbatim[strings.Trim(template, "{}")] = true
		}
		return starlark.String(text), nil
	},
}

// braces matches any template.
var braces = lazyregexp.New(`\{\{[^}]*\}*`)

// swarmTemplate matches the templates that Docker Swarm fills in for each task.
var swarmTemplate = lazyregexp.New(
	`\{\{[^}]*\.(Task\.(ID|Name|Slot)|Node\.(ID|Hostname|Platform)|Service\.(ID|Name|Labels))\b`)

const verbatimHint = "if it is meant for the program, write verbatim(TEXT), or x-orch-verbatim: true in a Compose " +
	"service; otherwise " + placeholderHint

// checkTemplates reports a template in the argument x that its author may expect orch to fill in. That is a warning
// where a program may read the template, and an error where all tasks would share one host name, volume or folder.
func (c *call) checkTemplates(p *Param, x any, position int) error {
	if !p.PerTask || c.run.Stored {
		return nil
	}
	if p.Name == "content" || p.Name == "text" { // the texts of config() and verbatim() are meant for the program
		return nil
	}
	found := c.suspectTemplate(p, x)
	if found == "" {
		return nil
	}
	message := fmt.Sprintf(" has the template %s, which orch doesn't fill in", found)
	switch {
	case p.namesVolume():
		return hinted{message, placeholderHint}
	case p.Name == "hostname" || p.Name == "host_path":
		return hinted{message, placeholderHint + "; verbatim(TEXT) keeps it as it is"}
	}
	c.run.Warnings = append(c.run.Warnings, Problem{
		Pos: c.at, Arg: p.Name, Index: position, Message: c.fn.Name + ": " + p.Name + message, Hint: verbatimHint,
		Stack: c.thread.CallStack(),
	})
	return nil
}

// namesVolume reports whether p, a parameter that may differ between tasks, is the name in volume() or mount().
func (p *Param) namesVolume() bool { return p.Name == "name" || p.Name == "volume" }

// suspectTemplate returns a template in the argument x that is probably a mistake, or "". Of several, it returns the
// first in alphabetical order, so that the order of a map doesn't change the message.
func (c *call) suspectTemplate(p *Param, x any) string {
	found := ""
	anyText(x, func(text string) bool {
		if !strings.Contains(text, "{{") {
			return false
		}
		for _, template := range braces.FindAllString(text, -1) {
			if c.isSuspect(p, template) && (found == "" || template < found) {
				found = template
			}
		}
		return false // visit all texts
	})
	return found
}

func (c *call) isSuspect(p *Param, template string) bool {
	isVerbatim := c.run.verbatim[strings.Trim(template, "{}")]
	if isVerbatim && !p.namesVolume() { // braces are never valid in a volume's name
		return false
	}
	return p.Name == "hostname" || swarmTemplate.MatchString(template)
}
