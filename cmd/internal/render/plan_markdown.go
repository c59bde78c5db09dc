package render

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/lazyregexp"
)

// A plan as a comment on a pull request. More people can read that than the cluster, and its text comes from the
// playbook under review. So users' text is only inside code blocks, and most values are left out.

// GitHub refuses a comment with "Body is too long (maximum is 65536 characters)". Four full sections and the two
// lines of the source stay below that.
const (
	maxCommentSection = 15000 // bytes
	maxCommentLine    = 400   // characters
)

var (
	// plainValue matches the values in a FieldChange that aren't text, which has quotes.
	plainValue = lazyregexp.New(`^(|true|false|-?[0-9.]+)$`)
	// plainField matches the fields whose text is no secret.
	plainField = lazyregexp.New(`^(task\.image|ttl|mode|on_failure)$`)
	// urlInText matches a URL. Only its scheme and host are no secret: a webhook's token is in the rest.
	urlInText = lazyregexp.New(`([a-z][a-z0-9+.-]*://)(?:[^\s/]*@)?([^\s/?#"]*)[^\s"]*`)
)

// PrintPlanMarkdown prints a plan as a comment for a pull request. ports has the ports on which nodes serve routes.
func PrintPlanMarkdown(out io.Writer, p *api.Plan, ports *api.RouteSettings, now time.Time) {
	fmt.Fprintf(out, "### Plan for stack `%s`\n\n", p.Stack) // a valid name has only a-z, 0-9 and -
	changes := withoutExisting(p.Changes, p.Volumes)
	if len(p.Changes) == 0 {
		fmt.Fprintf(out, "No changes to release %d.\n", p.BaseRelease)
	} else {
		fmt.Fprintf(out, "Release %d: %s.\n", p.BaseRelease+1, changeCounts(changes))
	}
	if deadline := plannedDeadline(p.Spec, now); deadline != "" {
		fmt.Fprintf(out, "\n%s\n", deadline)
	}
	printSection(out, "Source", sourceLines(p, "    "), true)
	printSection(out, "Problems", problemLines(p), true)
	printSection(out, "URLs", urlLines(p.Spec, ports), false)
	printSection(out, "External secrets", secretLines(p.Spec, "    "), true)
	printSection(out, "Access outside the stack", reachLines(p.Reaches), true)
	printSection(out, "Changes", changeLines(changes), true)
}

// printSection prints as many lines as fit, if there are any. Lines of code must start with a mark or with four spaces,
// so that none can end the code block.
func printSection(out io.Writer, title string, lines []string, isCode bool) {
	if len(lines) == 0 {
		return
	}
	var body strings.Builder
	shown := 0
	for _, line := range lines {
		if isCode {
			line = commentLine(line)
		}
		if body.Len()+len(line) >= maxCommentSection {
			break
		}
		body.WriteString(line + "\n")
		shown++
	}
	text := body.String()
	if isCode {
		text = "```diff\n" + text + "```\n"
	}
	fmt.Fprintf(out, "\n#### %s\n\n%s", title, text)
	if shown < len(lines) {
		fmt.Fprintf(out, "\nThis shows %d of %d lines. Run `orch plan` to see the rest.\n", shown, len(lines))
	}
}

// commentLine returns text as one short line of printable characters, with only the hosts of its URLs.
func commentLine(text string) string {
	runes := []rune(urlInText.ReplaceAllString(text, "${1}${2}"))
	if len(runes) > maxCommentLine {
		runes = append(runes[:maxCommentLine], '…')
	}
	for i, r := range runes {
		if !strconv.IsPrint(r) {
			runes[i] = ' '
		}
	}
	return string(runes)
}

func problemLines(p *api.Plan) (lines []string) {
	for _, d := range p.Detached {
		if d.StartsEmpty {
			lines = append(lines, "! "+d.Text)
		}
	}
	for _, problem := range slices.Concat(p.Broken, downtimes(p)) {
		lines = append(lines, "! "+problem)
	}
	for _, r := range p.Rollouts {
		if r.Outcome != "" && r.Outcome != api.OutcomeSucceeded {
			lines = append(lines,
				fmt.Sprintf("! the rollout of %s would end as %s: %s", r.Service, inWords(r.Outcome), r.Reason))
		}
	}
	return lines
}

func urlLines(s *api.StackSpec, ports *api.RouteSettings) (lines []string) {
	http, https := state.PublicPorts(ports)
	for _, svc := range s.GetServices() {
		for _, r := range svc.Routes {
			host := &api.RouteSpec{Host: r.Host, Tls: r.Tls} // a valid host name needs no escapes
			path := url.URL{Path: strings.TrimSuffix(r.Path, "/")}
			address := spec.RouteURL(host, http, https) + path.EscapedPath()
			line := "- <" + address + ">"
			if strings.HasPrefix(r.Host, "*") {
				line = "- `" + address + "`"
			}
			if !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func reachLines(reaches []*api.Reach) (lines []string) {
	for _, r := range reaches {
		lines = append(lines, "! "+cmp.Or(r.Service, "the stack")+": "+r.What+origin(r.Origin))
	}
	return lines
}

func changeLines(changes []*api.Change) (lines []string) {
	for _, c := range foldScripts(changes) {
		line := fmt.Sprintf("%s %s %s", cmp.Or(actionMarks[c.Action], "~"), c.Kind, spec.Shown(c.Name))
		if e := Effect(c); e != "" {
			line += " (" + e + ")"
		}
		lines = append(lines, line+origin(c.Origin))
		for _, f := range withoutImageIDs(c.Fields) {
			lines = append(lines, "    "+f.Path+": "+fieldChange(c.Kind, f))
		}
	}
	return lines
}

// fieldChange describes a change, with its values only if they can't be secrets. Variables, commands and configs may
// have been given one as a parameter.
func fieldChange(kind string, f *api.FieldChange) string {
	switch {
	case plainField.MatchString(f.Path), plainValue.MatchString(f.Old) && plainValue.MatchString(f.New):
		f = readable(kind, f)
		return OrNone(f.Old) + " -> " + OrNone(f.New)
	case f.Old == "":
		return "added"
	case f.New == "":
		return "removed"
	}
	return "changed"
}
