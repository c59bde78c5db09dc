package draft

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// This file lists the existing copies that a release's tasks would find, for its plan. A copy is unowned if a node has
// a volume of the right name that no cluster has created. Tasks wait until an operator adopts it.

// plannedVolumes returns the copies that exist of the release's data, by id and node.
func (c *dataCheck) plannedVolumes() (all []*api.PlannedVolume) {
	seen := map[string]bool{}
	folders := spec.FoldersOf(c.next)
	for _, svc := range c.next.Services {
		for _, d := range spec.DataOf(c.next, folders, svc.Name, svc.Task) {
			declared := c.declaredName(svc, d)
			for _, m := range c.slotsOf(svc) {
				ofSlot := d
				ofSlot.Name = m.NameOf(d)
				if !seen[ofSlot.Name] {
					seen[ofSlot.Name] = true
					all = append(all, c.copiesOf(declared, ofSlot)...)
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b *api.PlannedVolume) int {
		return cmp.Or(strings.Compare(a.Id, b.Id), strings.Compare(a.Node, b.Node))
	})
	return all
}

// slotsOf returns the slots that a service may have.
func (c *dataCheck) slotsOf(svc *api.ServiceSpec) (all []place.Member) {
	if svc.Mode != api.ModeGlobal {
		return place.MembersOf(svc)
	}
	for _, n := range c.nodesFor(svc) {
		all = append(all, place.Member{Service: svc, Key: n.Name})
	}
	return all
}

// declaredName returns the name of a volume as the stack has it, with all placeholders.
func (c *dataCheck) declaredName(svc *api.ServiceSpec, d spec.Data) string {
	for _, m := range svc.Task.Mounts {
		if spec.SourceOf(c.next, svc.Name, m) == d.Name && m.Type == api.MountVolume {
			return m.Source
		}
	}
	return d.Name
}

// copiesOf returns the copies of some data that a plan shows. An unowned copy is left out if it is lost, or if the
// cluster has a copy with data. If there is no copy outside the trash, the result is the newest one in the trash, which
// an operator may want to undelete.
func (c *dataCheck) copiesOf(declared string, d spec.Data) (all []*api.PlannedVolume) {
	planned := func(row *api.Volume) *api.PlannedVolume {
		return &api.PlannedVolume{
			Id: row.Id, Name: declared, Kind: row.Kind, Node: c.ledger.NodeName(row), Unowned: row.Unowned,
			Lost: c.isLost(row), InTrash: row.InTrash(), Former: row.Former,
		}
	}
	hasOwnData := false
	for _, row := range c.ledger.Rows(c.next.Name, d) {
		if !row.Exists && !row.Unowned {
			continue // its node hasn't created it yet
		}
		all = append(all, planned(row))
		if place.HasAssumedData(row) && !row.Unowned && !c.isLost(row) {
			hasOwnData = true
		}
	}
	if len(all) > 0 {
		return slices.DeleteFunc(all, func(p *api.PlannedVolume) bool { return p.Unowned && (hasOwnData || p.Lost) })
	}

	trash := c.ledger.Trash(api.VolumeID(c.next.Name, d.Name))
	if len(trash) == 0 {
		return nil
	}
	newest := trash[len(trash)-1]
	if c.isLost(newest) || newest.Unowned {
		return nil
	}
	return []*api.PlannedVolume{planned(newest)}
}

// isLost reports whether a copy is gone from its node, or its node was removed. A node that is down doesn't count here.
func (c *dataCheck) isLost(row *api.Volume) bool {
	return row.Missing || c.view.Node(row.NodeId) == nil
}

// withAdoptions returns a view for a plan's simulation, in which the unowned volumes that a release needs are adopted,
// because `orch run` offers to adopt them. A volume with several copies is left alone: an operator has to choose, so
// the plan shows its tasks waiting.
func withAdoptions(v state.View, volumes []*api.PlannedVolume) state.View {
	copies := map[string]int{}
	for _, p := range volumes {
		copies[p.Id]++
	}
	adopt := &api.ChangeVolumes{}
	for _, p := range volumes {
		if !p.Unowned || copies[p.Id] > 1 {
			continue
		}
		if row := adoptedRow(v, p); row != nil {
			adopt.Put = append(adopt.Put, row)
		}
	}
	if len(adopt.Put) == 0 {
		return v
	}
	fork := v.Fork()
	// If this is refused, the fork stays unchanged, and the plan shows the tasks waiting.
	fork.Apply(v.Index()+1, &api.Command{
		Version: state.CommandSet, Kind: &api.Command_ChangeVolumes{ChangeVolumes: adopt},
	})
	return fork.View()
}

// adoptedRow returns the row that an unowned volume would have once it is adopted, or nil if it can't be.
func adoptedRow(v state.View, p *api.PlannedVolume) *api.Volume {
	node := v.NodeNamed(p.Node)
	row := proto.CloneOf(v.CopyOn(p.Id, node.GetId()))
	hasFormerName := p.Former != "" // it is a Docker volume that `formerly` names
	if row == nil && hasFormerName && node != nil {
		// Placement is about to create this row, and to offer the volume for adoption.
		row = &api.Volume{
			Id: p.Id, Number: 1, Kind: p.Kind, Runtime: api.RuntimeDocker, NodeId: node.Id, NodeName: node.Name,
			Former: p.Former,
		}
	}
	if row == nil {
		return nil
	}
	if hasFormerName && !state.KnowsRows(node) {
		return nil // only the row has that name, and an older agent doesn't follow rows
	}
	row.Unowned = false
	row.Adopted = true
	row.Exists = true
	return row
}
