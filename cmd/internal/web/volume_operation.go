package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// outcomeShownFor is how long the page of a volume says how its last operation has ended.
const outcomeShownFor = time.Hour

// operation returns the state of a row's operation, with its progress once the cluster has reported some.
func (v *volumesView) operation(ctx context.Context, cs *clusterState, row *api.Volume) *api.VolumeOperationStatus {
	op := row.Operation
	if row.Busy() {
		open := clients.BindStream(v.client.WatchVolumeOperation, &api.WatchVolumeOperationRequest{Operation: op.Id})
		s := v.operations.get(ctx, op.Id, open)
		if len(s.GetVolumes()) > 0 {
			return s
		}
	}
	name := func(id string) string { return cmp.Or(cs.nodeWithID(id).GetName(), "a removed node") }
	return &api.VolumeOperationStatus{Volumes: []*api.Volume{row}, Source: name(op.Source), Target: name(op.Target)}
}

// running returns the steps of the operations that are moving or replacing some copies of volumes.
func (v *volumesView) running(ctx context.Context, cs *clusterState, copies []*api.VolumeStatus) (all []*tree.Element) {
	isShown := map[string]bool{} // by the id of an operation, which may cover several copies
	for _, c := range copies {
		op := c.Row.GetOperation()
		if !c.Row.Busy() || volumeop.Of(op).Routine || isShown[op.Id] {
			continue
		}
		isShown[op.Id] = true
		all = append(all, operationElement(cs, c, v.operation(ctx, cs, c.Row)))
	}
	return all
}

// operationStep is a step of an operation, as its template shows it.
type operationStep struct {
	Text, State string
	Tone        tone
	Bar         *bar
	Note        string
}

// operationElement returns the steps of an operation on a copy, or its outcome, or nil if that is no news.
func operationElement(cs *clusterState, c *api.VolumeStatus, s *api.VolumeOperationStatus) *tree.Element {
	op := s.Volumes[0].Operation
	title := volumeop.Of(op).Title.Fill(c.Id, s.Source, s.Target)
	if op.Outcome != "" {
		return operationOutcome(c, s, title)
	}
	names := volumeop.StepsOf(op, cs.nodeWithID(op.Source))
	if !slices.Contains(names, op.Step) { // of a newer engine
		names = []string{op.Step}
	}
	var steps []*tree.Element
	for i, name := range names {
		step := operationStep{Text: capitalized(render.VolumeStepText(s, name)), State: "pending", Tone: idle}
		switch current := slices.Index(names, op.Step); {
		case i < current:
			step.State, step.Tone = "done", good
		case i == current:
			step.State, step.Tone = "in progress", busy
			step.Bar = progressBar(render.PassBytes(s))
			step.Note = asSentence(render.VolumeWaitText(s))
		}
		steps = append(steps, element("step:"+op.Id+":"+name, "volume-step", step))
	}
	buttons := cs.offer(operationButtons(c, s)...)
	if render.HasUnreadyTasks(op) { // the page of each service has the last output of its tasks
		buttons = linkButton("Show the services", pathOf("stack", c.Row.Stack()))
	}
	return element("operation:"+op.Id, "volume-operation", heading{
		Title: title, Buttons: buttons,
		Text: withOperator("Volume "+c.Id+", started at "+dayAndSecond(op.StartedAt), op.By),
	}, steps...)
}

func operationOutcome(c *api.VolumeStatus, s *api.VolumeOperationStatus, title string) *tree.Element {
	op := s.Volumes[0].Operation
	if volumeop.Of(op).Routine || time.Since(op.EndedAt.AsTime()) > outcomeShownFor {
		return nil
	}
	n := notice{Tone: toneOf(op.Outcome), Title: link{Text: title + " " + op.Outcome + " " + ageOf(op.EndedAt)}}
	switch {
	case op.Outcome != api.OutcomeSucceeded:
		for line := range strings.Lines(render.VolumeFailureText(s, c.Id)) {
			n.Text = append(n.Text, asSentence(line))
		}
	case c.Problem != "":
		return nil // a success beside the notice of the problem would be misleading
	case op.Stopped.AsDuration() > 0:
		n.Text = []string{"The tasks were stopped for " + render.Elapsed(op.Stopped) + "."}
	}
	if op.Outcome == api.OutcomeSucceeded {
		n.Text = append(n.Text, render.ReplayResult(c.Row)...)
	}
	return n.element("operation:" + op.Id)
}

func operationButtons(c *api.VolumeStatus, s *api.VolumeOperationStatus) (all []button) {
	op := s.Volumes[0].Operation
	if op.Committed() || volumeop.Of(op).Routine {
		return nil
	}
	if volumeop.Of(op).Transfers && op.Step == api.VolumeCopy && op.Wait != nil {
		all = append(all, button{
			Label: "Allow more downtime", Action: "limit-move",
			Fields: map[string]string{"volume": c.Id, "from": s.Source, "to": s.Target, "operation": op.Id},
			Dialog: &question{
				Title: "Allow more downtime?", Text: []string{asSentence(op.Wait.Reason)},
				Inputs: []input{maxStopInput(op.MaxStop)}, Confirm: "Allow it",
			},
		})
	}
	noun := volumeop.Of(op).Noun
	return append(all, button{
		Label: "Cancel the " + noun, Style: danger, Action: "cancel-operation",
		Fields: map[string]string{"volume": c.Id, "node": s.Target, "operation": op.Id},
		Dialog: &question{
			Title: fmt.Sprintf("Cancel the %s of %s?", noun, c.Id), Confirm: "Cancel the " + noun,
			Text: []string{"The volume keeps its data, and stays where it is. What was copied so far is discarded."},
		},
	})
}

func cancelVolumeOperation(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	request := &api.VolumeRequest{Volume: f.Get("volume"), Node: f.Get("node")}
	stack, _, _ := strings.Cut(request.Volume, "/")
	listed, err := clients.Call(ctx, c.ListVolumes, &api.ListVolumesRequest{Stack: stack})
	if err != nil {
		return "", err
	}
	// The request can't name an operation, so an old page would cancel one that has started since.
	hasShownOperation := func(v *api.VolumeStatus) bool {
		return v.Id == request.Volume && v.Row.Busy() && v.Row.Operation.Id == f.Get("operation")
	}
	if !slices.ContainsFunc(listed.Volumes, hasShownOperation) {
		return "", fmt.Errorf("nothing was cancelled: that operation on %s has already ended", request.Volume)
	}
	_, err = clients.Call(ctx, c.CancelVolumeOperation, request)
	return fmt.Sprintf("Cancelled the operation on %s: no data was replaced.", request.Volume), err
}
