package render

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
	"orch/internal/span"
)

// actionMarks has the mark of each Change.action.
var actionMarks = map[string]string{api.ChangeCreate: "+", api.ChangeUpdate: "~", api.ChangeDelete: "-"}

// effects describes each Change.effect.
var effects = map[string]string{
	api.EffectStart:      "tasks start",
	api.EffectStop:       "tasks stop",
	api.EffectRollout:    "tasks are replaced",
	api.EffectInPlace:    "no task restarts",
	api.EffectReload:     "tasks reload their files",
	api.EffectNone:       "",
	api.EffectRename:     "renamed; keeps its data",
	api.EffectKeepsValue: "keeps its value: the length only applies to a new one, from `orch secret rotate`",
}

// PrintPlan prints the changes of a plan, the ops of its rollouts and the nodes of new tasks.
func PrintPlan(out io.Writer, p *api.Plan) {
	if deadline := plannedDeadline(p.Spec, time.Now()); deadline != "" {
		defer fmt.Fprintln(out, deadline)
	}
	if len(p.Changes) == 0 {
		fmt.Fprintf(out, "Stack %s: no changes to release %d.\n", p.Stack, p.BaseRelease)
		printSources(out, p)
		printVolumes(out, p.Volumes, nil, false)
		printImageNotes(out, p.Images)
		printBuilds(out, p.Builds)
		printSecrets(out, p.Spec)
		return
	}
	fmt.Fprintf(out, "Stack %s, release %d -> %d:\n", p.Stack, p.BaseRelease, p.BaseRelease+1)
	printSources(out, p)
	changes := withoutExisting(p.Changes, p.Volumes)
	PrintChanges(out, changes)
	printVolumes(out, p.Volumes, p.Changes, p.BaseRelease == 0)
	PrintDetached(out, p.Detached, true)
	fmt.Fprintf(out, "%s.\n", changeCounts(changes))
	printImages(out, p.Images)
	printBuilds(out, p.Builds)
	printAutoscale(out, p)
	printReferences(out, p.Spec)
	printSecrets(out, p.Spec)
	printReaches(out, p.Reaches)
	for _, r := range p.Rollouts {
		printPlannedRollout(out, r, orderReason(p.Spec, r.Service))
	}
	printPlacement(out, p.Tasks)
	if lines := downtimes(p); len(lines) > 0 {
		fmt.Fprintf(out, "\n%s\n", strings.Join(lines, "\n"))
	}
}

// changeCounts returns how many objects are created, updated and deleted.
func changeCounts(changes []*api.Change) string {
	count := map[string]int{}
	for _, c := range foldScripts(changes) {
		if !c.Kept {
			count[c.Action]++
		}
	}
	return fmt.Sprintf("%d to create, %d to update, %d to delete",
		count[api.ChangeCreate], count[api.ChangeUpdate], count[api.ChangeDelete])
}

// PlanAfterFailure returns the plan to print, and a note to print after it, or "". If the newest release was undone, a
// plan without changes names the release that serves instead.
func PlanAfterFailure(
	ctx context.Context, client clients.Cluster, p *api.Plan,
) (shown *api.Plan, note string, err error) {
	hasEarlierRelease := p.BaseRelease > 1
	if len(p.Changes) > 0 || !hasEarlierRelease {
		return p, "", nil
	}
	r, err := clients.Call(ctx, client.ListServices, &api.ListServicesRequest{Stack: p.Stack})
	if err != nil {
		return nil, "", err
	}
	if len(r.Stacks) == 0 {
		return p, "", nil
	}
	st := r.Stacks[0]
	isPlanCurrent := st.GetRelease() == p.BaseRelease // nobody has deployed since the plan was made
	runsStable := st.StableRelease != 0 && verdict.OfStack(st).Change.State == api.ChangeFailedRestored
	if !isPlanCurrent || !runsStable {
		return p, "", nil
	}
	shown = proto.CloneOf(p)
	shown.BaseRelease = st.StableRelease
	return shown, fmt.Sprintf("\nRelease %d %s. Deploying this playbook clears that failure.\n",
		st.Release, phrase.Outcome(st.Outcome)), nil
}

// downtimes returns a sentence for each service that a plan takes down for a while.
func downtimes(p *api.Plan) (lines []string) {
	for _, r := range p.Rollouts {
		if r.Down {
			lines = append(lines, fmt.Sprintf("Service %s will be down until its new version is ready.", r.Service))
		}
	}
	return lines
}

// printReferences prints what a stack uses of others, and which of its services do.
func printReferences(out io.Writer, s *api.StackSpec) {
	uses := map[string][]string{}
	for _, n := range s.GetNetworks() {
		for _, svc := range s.Services {
			if spec.IsInOtherStack(n.Name) && slices.Contains(svc.Task.GetNetworks(), n.Name) {
				uses["network "+n.Name] = append(uses["network "+n.Name], svc.Name+" joins it")
			}
		}
	}
	for _, r := range spec.References(s) {
		text := r.Service + " reads its address"
		switch {
		case r.Role != "":
			text = fmt.Sprintf("%s waits until a task with the role %s is ready", r.Service, r.Role)
		case r.Condition != "":
			text = fmt.Sprintf("%s waits until it is %s", r.Service, r.Condition)
		case r.Auth:
			text = fmt.Sprintf("%s uses port %d for forward_auth", r.Service, r.Port)
		case r.Port > 0:
			text = fmt.Sprintf("%s connects to port %d", r.Service, r.Port)
		}
		uses["service "+r.To] = append(uses["service "+r.To], text)
	}
	if len(uses) == 0 {
		return
	}
	fmt.Fprintln(out, "\nFrom other stacks:")
	for _, what := range slices.Sorted(maps.Keys(uses)) {
		fmt.Fprintf(out, "  %s: %s\n", what, strings.Join(uses[what], ", "))
	}
}

// PrintChanges prints changes with a line for each field, and where the playbook declares them.
func PrintChanges(out io.Writer, changes []*api.Change) {
	for _, c := range foldScripts(changes) {
		line := fmt.Sprintf("%s %s %s", actionMarks[c.Action], c.Kind, spec.Shown(c.Name))
		if e := Effect(c); e != "" {
			line += " (" + e + ")"
		}
		fmt.Fprintln(out, line+origin(c.Origin))
		for _, f := range ChangedFields(c) {
			where := ""
			if f.Origin != c.Origin {
				where = origin(f.Origin)
			}
			if f.Old == f.New { // both sides are withheld
				fmt.Fprintf(out, "    %s changes%s\n", f.Path, where)
				continue
			}
			fmt.Fprintf(out, "    %s: %s -> %s%s\n", f.Path, OrNone(f.Old), OrNone(f.New), where)
		}
	}
}

// Effect describes what a change does to tasks or to its object, or returns "".
func Effect(c *api.Change) string {
	if c.Kept {
		return "leaves the stack, but is kept"
	}
	if c.Kind == api.KindJob && c.Effect == api.EffectRollout { // a run in progress usually keeps its tasks
		return "the next run has the new version"
	}
	return effects[c.Effect]
}

// ChangedFields returns the fields of a change that are worth showing, with short digests and without JSON.
func ChangedFields(c *api.Change) []*api.FieldChange {
	short := func(digest string) string { return ShortDigest(strings.Trim(digest, `"`)) }
	fields := withoutImageIDs(c.Fields)
	// A count of 0 is absent from a spec. So is the count of a global service, which has none.
	changesMode := slices.ContainsFunc(fields, func(f *api.FieldChange) bool { return f.Path == "mode" })
	hasTwoCounts := c.Kind == api.KindService && c.Action == api.ChangeUpdate && !changesMode
	for i, f := range fields {
		switch {
		case f.Path == "digest" || strings.HasSuffix(f.Path, ".digest"):
			fields[i] = &api.FieldChange{Path: f.Path, Old: short(f.Old), New: short(f.New), Origin: f.Origin}
		case f.Path == "replicas" && hasTwoCounts:
			fields[i] = &api.FieldChange{
				Path: f.Path, Old: cmp.Or(f.Old, "0"), New: cmp.Or(f.New, "0"), Origin: f.Origin,
			}
		default:
			fields[i] = readable(c.Kind, f)
		}
	}
	return fields
}

// ShortDigest returns the first 8 digits of the digest of a secret or config, which are enough for people.
func ShortDigest(digest string) string { return digest[:min(8, len(digest))] }

const (
	maxRolloutLines = 60 // of a planned rollout; more are cut before the last ones
	lastLines       = 5  // that are kept then
)

// printPlannedRollout prints the ops that a strategy would choose, one per line. Waits are on the line of the op
// before.
func printPlannedRollout(out io.Writer, r *api.PlannedRollout, order string) {
	by := fmt.Sprintf("\n%s with strategy %s", r.Service, cmp.Or(r.Strategy, rollout.Library))
	if len(r.Ops) == 0 {
		fmt.Fprintf(out, "%s would not start: %s\n", by, cmp.Or(r.Reason, "it has to wait"))
		return
	}
	if order != "" {
		by += ", " + order
	}
	takes := r.Takes.AsDuration().Truncate(100 * time.Millisecond)
	fmt.Fprintf(out, "%s, if all goes well (at least %s):\n", by, span.Format(takes))
	printSteps(out, plannedSteps(r))
	if r.Outcome != api.OutcomeSucceeded {
		// Either the outcome or the reason may be empty.
		end := strings.TrimPrefix(strings.TrimSuffix(inWords(r.Outcome)+": "+r.Reason, ": "), ": ")
		fmt.Fprintf(out, "  Outcome: %s\n", end)
	}
}

// plannedSteps returns a line for each op of a rollout, apart from its bookkeeping and its waits for health.
func plannedSteps(r *api.PlannedRollout) []string {
	var lines []string
	lastStep := "" // the last line without its waits
	for _, op := range r.Ops {
		text, note := rollout.Sentence(op, false)
		if note != "" && op.Kind != api.OpEvent { // an event's note is the playbook's text
			note = strings.ToLower(note[:1]) + note[1:]
		}
		text = withReason(shortLine(text), shortLine(note))
		switch {
		case op.Kind == api.OpBegin, op.Kind == api.OpHolders, op.Kind == api.OpRoom,
			op.Kind == api.OpVisit && op.Text == api.VisitOld,
			op.Kind == api.OpSucceed && r.Outcome == api.OutcomeSucceeded:
			continue
		case op.Kind == api.OpWaitHealthy && len(lines) > 0:
			// The waits that watch requests overlap, so only the last and longest one is shown.
			if op.Duration.AsDuration() > 0 && op.Probe != nil {
				lines[len(lines)-1] = lastStep
			}
			if op.Duration.AsDuration() > 0 {
				lines[len(lines)-1] += rollout.HealthClause(op)
			}
			continue
		case !op.Ok && op.Reason != "" && op.Kind != api.OpFail:
			text += ": refused: " + op.Reason
		}
		lines = append(lines, text)
		lastStep = text
	}
	return lines
}

// printSteps prints numbered lines. If there are more than maxRolloutLines, it leaves out some before the last ones.
func printSteps(out io.Writer, lines []string) {
	const firstHidden = maxRolloutLines - lastLines
	hidden := max(len(lines)-maxRolloutLines, 0)
	for i, line := range lines {
		isShown := i < firstHidden || i >= firstHidden+hidden
		if isShown {
			fmt.Fprintf(out, "  %2d. %s\n", i+1, line)
		} else if i == firstHidden {
			fmt.Fprintf(out, "      … %d more …\n", hidden)
		}
	}
}

// placedSlots groups the slots of tasks that have a node and a key. The keys are in the order of their first tasks.
func placedSlots(tasks []*api.PlannedTask, keyOf func(*api.PlannedTask) string) ([]string, map[string][]string) {
	var keys []string
	slots := map[string][]string{}
	for _, t := range tasks {
		if key := keyOf(t); key != "" && t.Node != "" {
			if slots[key] == nil {
				keys = append(keys, key)
			}
			slots[key] = append(slots[key], rollout.Short(t.Slot))
		}
	}
	return keys, slots
}

// printPlacement prints the nodes that new tasks would be scheduled to, and the tasks that no node has room for.
func printPlacement(out io.Writer, tasks []*api.PlannedTask) {
	if len(tasks) == 0 {
		return
	}
	nodes, on := placedSlots(tasks, (*api.PlannedTask).GetNode)
	fmt.Fprintln(out, "\nNew tasks, with the nodes as they are now:")
	for _, n := range nodes {
		fmt.Fprintf(out, "  on %s: %s\n", n, strings.Join(on[n], " "))
	}
	reasons, held := placedSlots(tasks, (*api.PlannedTask).GetHoldWhy) // for which slots wait for their old task
	for _, why := range reasons {
		fmt.Fprintf(out, "  only once the old task has stopped: %s: %s\n", strings.Join(held[why], " "), why)
	}
	for _, t := range tasks {
		if t.Node == "" {
			why := cmp.Or(t.Reason, "the reason is unknown")
			fmt.Fprintf(out, "  no node yet: %s: %s\n", rollout.Short(t.Slot), why)
		}
	}
}

// origin returns a place in the playbook as the end of a line.
func origin(place string) string {
	if place == "" {
		return ""
	}
	return "  [" + place + "]"
}

// OrNone returns text, or "(none)" if it is empty.
func OrNone(text string) string {
	if text == "" {
		return "(none)"
	}
	return text
}
