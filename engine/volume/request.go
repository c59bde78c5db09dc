package volume

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/internal/spelling"
)

// How an operator's request names copies. All errors are or wrap a *state.Refusal.

func refuse(kind state.RefusalKind, format string, args ...any) error {
	return &state.Refusal{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// Find returns the rows that a request names, also those in the trash, or an error if there is none.
func Find(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	if !v.Cluster().GetVolumesRecorded() {
		return nil, refuse(state.InUse, "the cluster doesn't record its volumes yet: upgrade all of its engines "+
			"(`orch node ls` shows their versions)")
	}
	all := v.Copies(r.Volume)
	if len(all) == 0 {
		return nil, Unknown(v, r.Volume)
	}
	found := filter(all, func(c *api.Volume) bool {
		return IsOn(c, r.Node) && (r.Generation == nil || c.Generation == *r.Generation)
	})
	if len(found) == 0 {
		return nil, refuse(state.NotFound, "volume %q has no copy with %s; it has %s",
			r.Volume, "`"+Flags(r)+"`", listFlags(all))
	}
	return found, nil
}

// Unknown returns the error for the id of a volume that has no row.
func Unknown(v state.View, id string) error {
	var known []string
	for _, row := range v.Volumes() {
		known = append(known, row.Id)
	}
	return NotFound(id, slices.Compact(known))
}

// NotFound returns the error for an id that isn't among the known ones.
func NotFound(id string, known []string) error {
	if near := spelling.Nearest(id, known); near != "" {
		return refuse(state.NotFound, "there is no volume %q; did you mean %q?", id, near)
	}
	return refuse(state.NotFound, "there is no volume %q; `orch volume ls` lists them", id)
}

// IsOn reports whether a row is on the node with a name or id, which may have been removed. All rows are on "".
func IsOn(row *api.Volume, node string) bool {
	return node == "" || node == row.NodeName || node == row.NodeId
}

// Flags returns the flags by which a request tells copies apart.
func Flags(r *api.VolumeRequest) string {
	var flags []string
	if r.Node != "" {
		flags = append(flags, "--node "+r.Node)
	}
	if r.Generation != nil {
		flags = append(flags, fmt.Sprint("--generation ", *r.Generation))
	}
	return strings.Join(flags, " ")
}

// RequestFor returns the shortest request that names a row's node, and tells the row from the other copies.
func RequestFor(row *api.Volume, copies []*api.Volume) *api.VolumeRequest {
	r := &api.VolumeRequest{Volume: row.Id, Node: row.NodeName}
	namesakes := filter(copies, func(c *api.Volume) bool { return c.NodeName == row.NodeName })
	if len(namesakes) <= 1 {
		return r
	}
	r.Generation = new(row.Generation)
	sameGeneration := filter(namesakes, func(c *api.Volume) bool { return c.Generation == row.Generation })
	if len(sameGeneration) > 1 { // a removed node has had the same name, so only the id tells them apart
		r.Node = row.NodeId
	}
	return r
}

// flagsOf returns the flags that tell a row from the other copies.
func flagsOf(row *api.Volume, copies []*api.Volume) string { return Flags(RequestFor(row, copies)) }

// listFlags lists the flags of some copies.
func listFlags(copies []*api.Volume) string {
	const maxListed = 8
	var all []string
	for _, c := range copies[:min(len(copies), maxListed)] {
		text := "`" + flagsOf(c, copies) + "`"
		if c.InTrash() {
			text += " (in the trash)"
		}
		all = append(all, text)
	}
	if len(copies) > maxListed {
		all = append(all, fmt.Sprintf("%d more", len(copies)-maxListed))
	}
	return strings.Join(all, ", ")
}

func refuseAmbiguous(copies []*api.Volume) error {
	return refuse(state.Invalid, "volume %q has %d copies; choose one: %s", copies[0].Id, len(copies),
		listFlags(copies))
}

// findTrashed returns the rows in the trash that a request names. Several are only meant if they went there together.
func findTrashed(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	found, err := Find(v, r)
	copies := v.Copies(r.Volume)
	hasOnlyLiveCopies := len(copies) > 0 && !slices.ContainsFunc(copies, (*api.Volume).InTrash)
	if err != nil && hasOnlyLiveCopies { // as after a purge; the error would point to the data in use
		return nil, refuse(state.NotFound, "volume %q has no copy left in the trash", r.Volume)
	}
	if err != nil {
		return nil, err
	}
	trashed := filter(found, (*api.Volume).InTrash)
	if len(trashed) == 0 {
		return nil, NotTrashed.Refuse(found[0], refuse(state.NotFound,
			"volume %q on node %q is not in the trash, which `orch volume ls --trash` lists",
			r.Volume, found[0].NodeName))
	}
	// Copies that are being purged, and then the snapshots of rollouts, are only meant if nothing else matches.
	trashed = prefer(trashed, func(c *api.Volume) bool { return !isBeingPurged(c) })
	trashed = prefer(trashed, func(c *api.Volume) bool { return state.VolumeSnapshotOf(c) == nil })
	if !wereTrashedTogether(trashed) {
		return nil, refuse(state.Invalid, "%v; `orch volume ls --trash` shows why each is there",
			refuseAmbiguous(trashed))
	}
	return trashed, nil
}

// wereTrashedTogether reports whether rows are the copies of different replicas that went to the trash at once, rather
// than several versions of the same data.
func wereTrashedTogether(rows []*api.Volume) bool {
	first := rows[0]
	nodes := map[string]bool{first.NodeId: true}
	for _, row := range rows[1:] {
		sameTime := row.Trash.At.AsTime().Equal(first.Trash.At.AsTime())
		if !sameTime || nodes[row.NodeId] || sharesSlot(row, first) {
			return false
		}
		nodes[row.NodeId] = true
	}
	return true
}

// checkIdle returns an error if an operation on one of the rows is in progress.
func checkIdle(rows ...*api.Volume) error {
	for _, row := range rows {
		if !row.Busy() {
			continue
		}
		err := refuse(state.InUse, "the %s of volume %q on node %q is in progress: %s",
			volumeop.Of(row.Operation).Noun, row.Id, row.NodeName, volumeop.HowToEnd(row))
		if row.Operation.Committed() { // AwaitsOperation promises that it can still be cancelled
			return err
		}
		return AwaitsOperation.Refuse(row, err)
	}
	return nil
}
