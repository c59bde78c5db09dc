package builtins

import (
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var recipientKind = Kind{Name: "secret or job", Stub: "secret_ | job_", read: func(v starlark.Value) (any, error) {
	if v.Type() == "secret" || v.Type() == "job" {
		return v, nil
	}
	return nil, wrongHint("a secret or a job", v,
		"the URL may contain a token: use secret(\"chat\", from_env = \"CHAT_URL\")")
}}

var notifyFunc = &Func{
	Name: "notify",
	Doc: "Sends the stack's events to a webhook, or runs a job for each event.\n" +
		"Events are delivered in order. A failed delivery is retried for an hour, and `orch webhook ls` shows why it " +
		"failed.",
	Returns: "notify",
	Params: []Param{
		{Name: "to", Kind: recipientKind, Position: true,
			Doc: "A secret that holds the URL, or a job in the stack. The job receives the text as its last " +
				"argument, and runs at no other time."},
		{Name: "on", Kind: list(textKind), Default: "[]",
			Doc: "Event types, as shown by `orch events`: [\"release.*\", \"node.down\"]. The default is the stack's " +
				"events that may need someone's attention."},
		{Name: "template", Kind: textKind, Default: "None",
			Doc: "Message text, with the fields " + strings.Join(spec.TemplateFields, " ") + `. None means "{text}".`},
		{Name: "format", Kind: choice(api.FormatJSON, api.FormatSlack, api.FormatDiscord), Default: "None",
			Doc: "Format of the requests to a URL. None means the Slack or Discord format for their URLs, and " +
				"otherwise json."},
	},
	Example: `notify(secret("chat", from_env = "CHAT_URL"), on = ["release.*"], template = "{stack}: {message}")`,
	build: func(c *call) (starlark.Value, error) {
		n := &api.NotifySpec{
			On: c.strings("on"), Template: c.str("template"), Format: c.str("format"), Origin: c.origin(),
		}
		to := get[starlark.Value](c, "to")
		switch to := to.(type) {
		case *Value:
			n.Name = to.name
		case *Service:
			n.Name, n.Job = to.spec.Name, true
			if n.Format != "" {
				c.errorf("format", "a job receives plain text: leave out format")
			}
			if to.spec.GetJob().GetSchedule() != "" {
				c.errorf("to", "job %q has a schedule: declare another one for events", n.Name)
			}
		}
		for _, pattern := range n.On {
			if err := spec.CheckEventType(pattern); err != nil {
				c.errorf("on", "%v", err)
			}
		}
		if err := spec.CheckTemplate(n.Template); err != nil {
			c.errorf("template", "%v", err)
		}
		return c.newValue("notify", n.Name, n, nil), nil
	},
}

// addNotifications adds those of the stack, with their secrets.
func (b *stackBuilder) addNotifications() {
	for _, v := range b.valuesOf("notify") {
		n := v.spec.(*api.NotifySpec)
		b.run.reach(v)
		if slices.ContainsFunc(b.spec.Notify, func(o *api.NotifySpec) bool { return o.Name == n.Name }) {
			b.report(n.Origin, "%q is notified twice: list all of its events in one notify()", n.Name)
		}
		b.spec.Notify = append(b.spec.Notify, n)
		if secret := passedAs[*Value](v.arguments, "to"); secret != nil {
			b.collect(secret, secret.message())
		} else if job := b.services[n.Name]; job != nil && job.isJob() {
			job.spec.Job.OnDemand = true
		} else if n.Job {
			b.report(n.Origin, "job %q is not in the stack: add it to jobs", n.Name)
		}
	}
}
