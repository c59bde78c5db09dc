package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// volumesView is what the pages of volumes keep between their frames.
type volumesView struct {
	*session
	query      url.Values
	listed     polled[volumeList]
	backups    polled[api.ListBackupsResponse]
	operations followed[api.VolumeOperationStatus]
}

// volumes returns the page of all volumes, and of the trash.
func (s *session) volumes(q url.Values) content {
	v := &volumesView{session: s, query: q}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		head := heading{Title: "Volumes"}
		l, err := v.list(ctx, cs, "")
		if l == nil {
			return pageOf(head.element(), pendingPart("volumes", err)), nil
		}
		backups, err := v.backups.get(ctx, backupsEvery, firstWait, backupsOf(s.client, ""))
		sizes := s.volumeSizes(cs, l.copies...)
		if len(l.copies) > 0 {
			head.Facts = []fact{
				{"Copies in use", cell{Text: fmt.Sprint(len(l.copies))}},
				{"Size", cell{Text: sizes.text(l.copies...)}},
			}
		}
		var trash *tree.Element
		if len(l.trash) > 0 {
			head.Facts = append(head.Facts, fact{"In the trash", cell{Text: sizes.text(l.trash...)}})
			trash = volumeTrashTable(cs, l.trash, sizes, q)
		}
		return pageOf(head.element(), silentNodes(l.silent, "The list of volumes may be incomplete."),
			failedPart("backups", err),
			v.table(ctx, cs, l, sizes, backups), trash), nil
	}
}

func (v *volumesView) list(ctx context.Context, cs *clusterState, stack string) (*volumeList, error) {
	return v.listed.get(ctx, volumesEvery, firstWait, func(ctx context.Context) (*volumeList, error) {
		return fetchVolumeList(ctx, v.client, cs, stack, false)
	})
}

// table returns the copies in use: first those with a problem. backups is nil if they are unknown.
func (v *volumesView) table(
	ctx context.Context, cs *clusterState, l *volumeList, sizes volumeSizes, backups *api.ListBackupsResponse,
) *tree.Element {
	all := slices.Clone(l.copies)
	slices.SortStableFunc(all, func(a, b *api.VolumeStatus) int {
		return cmp.Or(trueFirst(a.Problem != "", b.Problem != ""), cli.CompareIDs(a.Id, b.Id))
	})
	t := table{Columns: []string{"Volume", "State", "Node", "Size", "Used by", "Last good backup"}, Empty: empty{
		Title: "No volumes", Text: "A volume stores data that outlives a task. Mount one in a playbook:",
		Code: `mounts = [mount(volume("data"), "/data")]`,
	}}
	return pagedTable(t, "volumes", all, v.query, func(c *api.VolumeStatus) row {
		users := cell{Links: slotServiceLinks(cs, c.Slots)}
		if users.IsEmpty() {
			users.Note = "nothing"
		}
		return row{copyID(c), []cell{
			{Text: cmp.Or(c.RenamedTo, c.Id), Address: pathOf("volume", c.Id)}, v.stateCell(ctx, cs, l, c),
			{Links: nodeLinks(cs, c.Node)}, {Text: sizes.text(c)}, users, lastBackupCell(backups, c),
		}}
	})
}

// stateCell returns the state of a copy, with the progress of its operation.
func (v *volumesView) stateCell(ctx context.Context, cs *clusterState, l *volumeList, c *api.VolumeStatus) cell {
	state, why := l.badge(c)
	if state.Tone != busy || !c.Row.Busy() {
		return cell{State: state, Note: why}
	}
	s := v.operation(ctx, cs, c.Row)
	why = cmp.Or(render.VolumeWaitText(s), render.VolumeStepText(s, s.Volumes[0].Operation.GetStep()))
	return cell{State: state, Note: strings.TrimSpace(why), Bar: progressBar(render.PassBytes(s))}
}

// lastBackupCell returns how well a copy is protected.
func lastBackupCell(backups *api.ListBackupsResponse, c *api.VolumeStatus) cell {
	if backups == nil {
		return cell{Note: "unknown"}
	}
	own := filtered(backups.Statuses, func(s *api.BackupStatus) bool { return s.Subject == c.Id })
	i := slices.IndexFunc(own, func(s *api.BackupStatus) bool { return s.Node == c.Node })
	if len(own) == 1 && own[0].Node == "" {
		i = 0 // the volume's only status names no node, so it can't belong to another copy
	}
	if i < 0 {
		return cell{Note: "not backed up"}
	}
	return cell{State: backupBadge(own[i]), Text: ageOf(own[i].Last.GetTakenAt())}
}
