package problem

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/access"
	"orch/internal/lazyregexp"
)

// The reader is the operator who is shown the findings. Advice is plain text, partly from engines, so the commands in
// it are recognized by their names. A command that matches neither reading nor changingStack is for admins.
var (
	quotedCommand = lazyregexp.New("`(orch|docker|journalctl|systemctl) [^`]*`")
	reading       = lazyregexp.New(`^orch (doc|doctor|events|explain|help|logs|plan|ps|stats|status|top|` +
		`(\w+|backup target) (check|history|info|inspect|logs|ls|outdated|playbook|ps|releases|scaling|watch)) `)
	changingStack = lazyregexp.New(`^orch (build|cp|deploy|exec|job|rollback|rollout|run|secret|service|stack|` +
		`backup (cancel|run|verify)|route (maintenance|renew|retry)|` +
		`volume (abandon|adopt|export|import|move|recover|restore|rm|undelete)) `)
	// namedStack captures the stack in `orch stack stop shop`, or else in `orch service restart shop/web`.
	namedStack = lazyregexp.New(`^orch (?:stack \w+ (\w[\w-]*) |\w+ \w+ (\w[\w-]*)/)`)
)

// IsAdmin reports whether a reader is an admin. Without a quorum, its role may be unknown, and it counts as one.
func IsAdmin(reader *api.InfoResponse) bool {
	return reader.GetRole() == api.RoleAdmin || reader.GetRole() == ""
}

// For returns the finding with advice that says whom to ask for each step that the reader may not take. The findings
// of a Report already say so.
func (f Finding) For(reader *api.InfoResponse) Finding {
	switch {
	case IsAdmin(reader):
		return f
	case f.Subject.Kind == KindCluster || f.Subject.Kind == KindNode:
		f.Advice = "pass this on to an admin: " + f.Advice
	default:
		f.Advice = AdviceFor(reader, f.Advice, f.Subject.Stack)
	}
	f.Consequences = AllFor(reader, f.Consequences)
	return f
}

// AdviceFor returns advice about a stack that says whom to ask for each command that the reader may not run.
func AdviceFor(reader *api.InfoResponse, advice, stack string) string {
	if IsAdmin(reader) {
		return advice
	}
	return quotedCommand.ReplaceAllStringFunc(advice, func(quoted string) string {
		return quoted + whomToAsk(reader, strings.Trim(quoted, "`")+" ", stack)
	})
}

// AllFor returns findings as For does.
func AllFor(reader *api.InfoResponse, all []Finding) []Finding {
	all = slices.Clone(all)
	for i, f := range all {
		all[i] = f.For(reader)
	}
	return all
}

// whomToAsk returns the remark for a command in the advice about a stack, or "" if the reader may run it. The
// command ends with a space, so that the patterns match whole words.
func whomToAsk(reader *api.InfoResponse, command, stack string) string {
	if m := namedStack.FindStringSubmatch(command); m != nil {
		stack = m[1] + m[2] // only one of the two has matched
	}
	switch {
	case reading.MatchString(command):
		return ""
	case !changingStack.MatchString(command), stack == "":
		return " (ask an admin)"
	case access.Allows(reader.Role, reader.Stacks, apiconnect.ClusterServiceApplyProcedure, stack):
		return ""
	}
	return " (ask an operator who may deploy stack " + stack + ")"
}
