package agent

import (
	"context"

	"orch/agent/backup/probe"
	"orch/agent/health"
	"orch/engine/api"
	"orch/engine/api/repository"
)

// answer answers an engine's question about this node.
func (a *Agent) answer(ctx context.Context, ask *api.Ask) *api.Answer {
	switch k := ask.What.(type) {
	case *api.Ask_Traffic:
		sum, err := a.plane.Traffic(ctx, k.Traffic)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Traffic: sum}
	case *api.Ask_Check:
		checks := a.plane.Check(ctx, k.Check)
		return &api.Answer{Findings: append(checks, a.plane.CheckARP(checks)...)}
	case *api.Ask_Image:
		return &api.Answer{Image: a.docker.Resolve(ctx, k.Image)}
	case *api.Ask_Tag:
		return &api.Answer{Tag: a.docker.CheckTag(ctx, k.Tag)}
	case *api.Ask_RegistryLogin:
		return &api.Answer{RegistryLogin: a.docker.CheckLogin(ctx, k.RegistryLogin)}
	case *api.Ask_Prefetch:
		if err := a.images.Prefetch(k.Prefetch); err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{}
	case *api.Ask_Supply:
		if err := a.images.Supply(ctx, k.Supply); err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{}
	case *api.Ask_Images:
		images, err := a.cleaner.ListAndRemove(ctx, k.Images)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Images: images}
	case *api.Ask_Volumes:
		answer, err := a.volumes.Answer(ctx, k.Volumes)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return answer
	case *api.Ask_Backups:
		return &api.Answer{BackupWork: a.backups.Progress()}
	case *api.Ask_Target:
		a.restic.Update(ctx) // a plan that follows the test must find it in the facts
		a.factsChanged.Set()
		work, err := probe.Answer(ctx, k.Target)
		if err != nil {
			return &api.Answer{Error: err.Error(), ErrorCode: repository.ErrorCode(err)}
		}
		return &api.Answer{BackupWork: work}
	case *api.Ask_Address:
		address, err := a.plane.Reach(ctx, k.Address.Service, k.Address.Port)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Address: address}
	case *api.Ask_Usage:
		all, err := a.reportUsage(ctx, k.Usage)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Usage: all}
	case *api.Ask_History:
		history, err := a.history.Answer(ctx, k.History)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{History: history}
	case *api.Ask_Load:
		load, err := a.load(ctx, k.Load)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Load: load}
	case *api.Ask_Logs:
		return &api.Answer{Logs: a.archive.List(k.Logs)}
	case *api.Ask_Ports:
		id := k.Ports.Task
		return &api.Answer{Symptoms: a.closedPorts(ctx, a.plane.ServedPorts()[id], a.worker.Processes()[id])}
	case *api.Ask_Clients:
		return &api.Answer{HasClients: a.usage.HasClients(a.worker.Processes()[k.Clients.Task])}
	case *api.Ask_Visit:
		address, _, err := a.worker.Address(k.Visit.Task)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Visit: health.Visit(ctx, address, k.Visit)}
	case *api.Ask_Written:
		isUnwritten, err := a.docker.IsUnwritten(ctx, k.Written)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Unwritten: isUnwritten}
	case *api.Ask_Folder:
		name, err := a.volumes.Place(ctx, k.Folder.Row)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		preview, err := a.docker.PreviewProject(ctx, name, k.Folder.Volume)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Folder: preview}
	case *api.Ask_Cleanup:
		left, err := a.worker.Cleanup(k.Cleanup)
		if err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{Cleanup: left}
	case *api.Ask_Tunnel:
		if err := a.tunnels.Join(ctx, k.Tunnel); err != nil {
			return &api.Answer{Error: err.Error()}
		}
		return &api.Answer{}
	}
	return &api.Answer{Error: "its agent is too old to answer this"}
}
