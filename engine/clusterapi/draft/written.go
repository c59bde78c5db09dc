package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/presence"
)

// writtenTimeout is how long nodes may take to say whether tasks have written to a folder.
const writtenTimeout = 20 * time.Second

var errWritten = errors.New("a task has written there")

// checkUnwritten asks the nodes whether the tasks of a service have written to a folder. It returns nil only if all
// tasks are running and none has. Otherwise it returns errWritten, or why the answer is unknown. versions has the files
// that releases have put there, which don't count as written. It is nil for an image's VOLUME.
func (b *Builder) checkUnwritten(ctx context.Context, d *Draft, name, folder string, versions []*api.FileRef) error {
	service := spec.ServiceID(d.Release.Spec.Name, name)
	v := b.View()
	tasks := filter(slices.Collect(v.EachTaskOf(service)), func(t *api.Task) bool {
		return state.Live(t) && t.Status.GetStartedAt() != nil && t.Console == nil
	})
	// A replica that isn't running can't be asked, but may have written. Consoles aren't replicas.
	expected := max(v.Service(service).GetSpec().GetReplicas(), 1)
	if b.Nodes == nil || len(tasks) < int(expected) {
		return errors.New("some of its tasks aren't running")
	}
	for _, t := range tasks {
		if absence := presence.Check(v, t.NodeId, presence.Need{}); absence != nil {
			return errors.New(absence.String())
		}
		if slices.Contains(d.silentNodes, t.NodeId) { // it would delay the draft again for each folder
			return fmt.Errorf("node %q doesn't answer", v.Node(t.NodeId).Name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, writtenTimeout)
	defer cancel()
	work, ctx := errgroup.WithContext(ctx)
	timedOut := make([]bool, len(tasks))
	for i, t := range tasks {
		work.Go(func() error {
			b.awaitSession(ctx, v.Node(t.NodeId))
			q := &api.WrittenQuery{Task: t.Id, Path: folder, FileVersions: versions}
			a, err := b.Nodes.Ask(ctx, t.NodeId, &api.Ask{What: &api.Ask_Written{Written: q}})
			if err == nil && !a.Unwritten {
				return errWritten
			}
			timedOut[i] = err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
			return err
		})
	}
	err := work.Wait()
	for i, t := range tasks {
		if timedOut[i] {
			d.silentNodes = append(d.silentNodes, t.NodeId)
		}
	}
	return err
}

// mountPlace is a clean path in the tasks of a service.
type mountPlace struct{ service, target string }

// findUnwritten finds the VOLUMEs that get a volume or lose it while they have nothing but their image's files.
// Detached doesn't report those, so the operator isn't asked to confirm the loss of nothing. Scratch paths, such as
// /tmp, always count as unwritten.
func (b *Builder) findUnwritten(ctx context.Context, old *api.StackSpec, d *Draft) map[mountPlace]bool {
	next := d.Release.Spec
	unwritten := map[mountPlace]bool{}
	for _, svc := range old.GetServices() {
		before, after := spec.ImageVolumePaths(svc.Task), spec.ImageVolumePaths(taskOf(next, svc.Name))
		for _, p := range slices.Concat(before, after) {
			if slices.Contains(before, p) && slices.Contains(after, p) {
				continue // it keeps its volume
			}
			if api.IsScratchPath(p) || b.checkUnwritten(ctx, d, svc.Name, p, nil) == nil {
				unwritten[mountPlace{svc.Name, p}] = true
			}
		}
	}
	return unwritten
}
