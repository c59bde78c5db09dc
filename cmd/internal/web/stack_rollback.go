package web

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// rollbackButton returns the button that deploys release r again. Its question shows the cluster's preview, or if
// there is none, how r differs from the newest release. It returns none if r has never worked, if it is what runs,
// or if the operator lacks a grant for it.
func rollbackButton(ctx context.Context, c clients.Cluster, st *api.StackStatus, newest, r *api.Release) []button {
	if r.Outcome != api.OutcomeSucceeded && r.Number != st.StableRelease {
		return nil
	}
	origin := withOperator(r.Cause, r.By)
	text := []string{fmt.Sprintf("Release %d (%s) is deployed again as a new release, with the parameters and "+
		"replica counts that it had. If an operator had scaled a service to 0 in that release, and the service is "+
		"running now, it keeps its current count.", r.Number, origin)}
	if st.Stopped {
		text = append(text, "The stack is stopped. Rolling back starts it.")
	}
	// Confirm asks for a preview to confirm. Despite its name, nothing is changed.
	dryRun := &api.RollbackStackRequest{Stack: r.Stack, Release: r.Number, Confirm: true}
	preview, err := clients.Call(ctx, c.RollbackStack, dryRun)
	isServing := isRolledBack(st) && r.Number == st.StableRelease && len(preview.GetChanges()) == 0
	if isServing || connect.CodeOf(err) == connect.CodePermissionDenied {
		return nil
	}
	if err != nil {
		text = append(text, "The rollback could not be previewed: "+clients.Explain(err))
		preview = &api.ApplyResponse{Changes: spec.Changes(newest.Spec, r.Spec), Source: r.Source}
	}
	text = append(text, describePreview(preview)...)
	return []button{{
		Label: "Roll back", Style: danger, Action: "rollback",
		Fields: map[string]string{"stack": r.Stack, "release": fmt.Sprint(r.Number), "accept": shownRisks(preview)},
		Dialog: &question{
			Title: fmt.Sprintf("Roll stack %s back to release %d?", r.Stack, r.Number), Text: text,
			Confirm: fmt.Sprintf("Roll back to release %d", r.Number),
		},
	}}
}

// shownRisks returns the names of a preview's risks, for the field by which its confirmation accepts them.
func shownRisks(preview *api.ApplyResponse) string {
	var names []string
	for _, r := range preview.Risks {
		names = append(names, r.Name)
	}
	return strings.Join(names, " ")
}

// describePreview returns the paragraphs about the dry run of a rollback.
func describePreview(preview *api.ApplyResponse) []string {
	text := describeRollback(preview.Changes)
	if preview.Source != nil {
		text = append([]string{spec.SourceLabel(preview.Source) + ": " + spec.SourceText(preview.Source)}, text...)
	}
	if preview.Pace != "" { // older engines run the strategy
		text = append(text, "The rollback skips the strategy, and takes over from a rollout that is in progress.")
	}
	for _, d := range preview.Detached {
		text = append(text, "Warning: "+d.Text+".")
	}
	for _, w := range preview.Warnings {
		text = append(text, "Warning: "+w)
	}
	if data := render.UnusedSnapshots(preview); data != "" {
		text = append(text, data)
	}
	return text
}

// describeRollback returns the paragraphs about the changes of a rollback: first all that it removes.
func describeRollback(changes []*api.Change) []string {
	if len(changes) == 0 {
		return []string{"This release does not differ from the current one."}
	}
	var removed, text []string
	for _, c := range changes {
		switch name := c.Kind + " " + c.Name; c.Action {
		case api.ChangeDelete:
			if c.Kept {
				text = append(text, "Stops using "+name+", which is kept.")
				continue
			}
			removed = append(removed, name)
		case api.ChangeCreate:
			text = append(text, "Adds "+name+".")
		default:
			var fields []string
			for _, f := range render.ChangedFields(c) {
				old, new := cmp.Or(f.Old, "unset"), cmp.Or(f.New, "unset")
				fields = append(fields, fmt.Sprintf("%s from %s to %s", f.Path, old, new))
			}
			text = append(text, strings.TrimSuffix("Changes "+name+": "+prose.FirstFew(fields), ": ")+".")
		}
	}
	if len(removed) == 0 {
		return text
	}
	return append([]string{"The rollback removes " + strings.Join(removed, ", ") + "."}, text...)
}
