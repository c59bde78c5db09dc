package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// detailsLife is how long a change of the operator's grants may go unnoticed.
const detailsLife = 15 * time.Second

// serviceDetails is what `orch service inspect` prints for the operator. It has placeholders for secrets, no values.
type serviceDetails = recent[api.InspectServiceResponse]

func (s *session) loadDetails(ctx context.Context, details *serviceDetails, cs *clusterState, id string) {
	call := clients.Bind(s.client.InspectService, &api.InspectServiceRequest{Service: id})
	details.refresh(ctx, cs.revision(id), detailsLife, call)
}

// revision returns a text that changes whenever a release that may affect a service starts, turns around or ends.
func (s *clusterState) revision(serviceID string) string {
	stack, _ := spec.SplitServiceID(serviceID)
	st, svc := s.stack(stack), s.service(serviceID)
	return fmt.Sprintln(st.GetRelease(), st.GetPhase(), st.GetOutcome(), svc.GetRelease(), svc.GetVersion())
}

// serviceConfiguration returns the ports, mounts and environment of a service. The environment is folded, so that it
// isn't on a shared screen by accident.
func serviceConfiguration(details serviceDetails) []*tree.Element {
	if details.err != nil {
		return []*tree.Element{failedPart("configuration", details.err)}
	}
	svc, which := details.response.Service, ""
	if r := details.response.Status.GetRollout(); isRolloutOpen(r) && len(r.Journal) > 0 { // it has begun
		which = " after the " + termsOf(r).Noun
	}
	return []*tree.Element{
		table{
			Title: "Ports" + which, Class: "service-config span-4", Columns: []string{"Port", "Published"},
			Empty: empty{Title: "It declares no ports"},
		}.element("ports", portRows(svc.GetSpec().GetPorts())),
		table{
			Title: "Mounts" + which, Class: "service-config span-8", Columns: []string{"Path", "Source"},
			Empty: empty{Title: "Nothing is mounted"},
		}.element("mounts", mountRows(svc.GetStack(), svc.GetSpec().GetTask())),
		element("environment", "service-fold", "Environment"+which, table{
			Class: "service-config", Columns: []string{"Variable", "Value"},
			Empty: empty{Title: "The playbook sets no variables"},
		}.element("variables", environmentRows(svc.GetSpec().GetTask(), ""))),
	}
}

func portRows(ports []*api.PortSpec) (all []row) {
	for i, p := range ports {
		published := cell{Text: fmt.Sprintf("%d on every node", p.Publish), Note: p.HostIp}
		if p.Publish == 0 {
			published = cell{Text: "No"}
		} else if p.Mode == api.PortHost {
			published.Text = fmt.Sprintf("%d on each task's node", p.Publish)
		}
		port := cell{Text: fmt.Sprintf("%d/%s", p.Target, p.Protocol), IsCode: true, Note: p.Name}
		all = append(all, row{fmt.Sprint(i), []cell{port, published}})
	}
	return all
}

// mountRows returns the mounts of a task, and the files of its configs and secrets.
func mountRows(stack string, task *api.TaskSpec) (all []row) {
	add := func(path string, source cell) {
		all = append(all, row{fmt.Sprint(len(all)), []cell{{Text: path, IsCode: true}, source}})
	}
	for _, m := range task.GetMounts() {
		source := cell{Text: cmp.Or(m.Source, "memory"), IsCode: true, Note: m.Type}
		if m.Type == api.MountVolume && !api.PerTask(m.Source) {
			source.Address = pathOf("volume", stack+"/"+m.Source)
		}
		if m.Size > 0 {
			source.Note += ", up to " + sizeText(m.Size)
		}
		if m.ReadOnly {
			source.Note += ", read-only"
		}
		add(m.Target, source)
	}
	for _, f := range task.GetConfigs() {
		add(f.Path, cell{Text: f.Name, IsCode: true, Note: "config"})
	}
	for _, f := range task.GetSecrets() {
		if !f.ValueOnly {
			add(f.Path, cell{Text: f.Name, IsCode: true, Note: "secret"})
		}
	}
	return all
}

// environmentRows returns the variables of a program, and then its sidecars' variables.
func environmentRows(task *api.TaskSpec, note string) (all []row) {
	for _, name := range slices.Sorted(maps.Keys(task.GetEnv())) {
		value := api.ReadableUrls(task.Env[name])
		for _, secret := range api.SecretsIn(value) {
			for _, isForURL := range []bool{false, true} {
				value = strings.ReplaceAll(value, api.SecretPlaceholder(secret, isForURL), "<secret "+secret+">")
			}
		}
		cells := []cell{{Text: name, IsCode: true, Note: note}, {Text: value, IsCode: true}}
		all = append(all, row{note + ":" + name, cells})
	}
	for _, sidecar := range task.GetSidecars() {
		all = append(all, environmentRows(sidecar.Task, "sidecar "+sidecar.Name)...)
	}
	return all
}
