package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

const (
	volumesEvery = 3 * time.Second // between two lists of volumes, for which all nodes are asked
	sizesEvery   = time.Minute     // between two measurements, for which nodes visit every file
	sizesWait    = 300 * time.Millisecond
)

// volumeList is the copies of volumes, in use and in the trash.
type volumeList struct {
	copies, trash []*api.VolumeStatus
	silent        []string // names of the nodes that didn't respond
}

// fetchVolumeList lists the volumes of a stack, or all. A stack that doesn't exist has none.
func fetchVolumeList(
	ctx context.Context, c clients.Cluster, cs *clusterState, stack string, sizes bool,
) (*volumeList, error) {
	list := func(trash bool) (*api.ListVolumesResponse, error) {
		request := &api.ListVolumesRequest{Stack: stack, Trash: trash, Sizes: sizes}
		r, err := clients.Call(ctx, c.ListVolumes, request)
		if connect.CodeOf(err) == connect.CodeNotFound {
			return nil, nil
		}
		return r, err
	}
	var trash *api.ListVolumesResponse
	var trashErr error
	var work sync.WaitGroup
	if cs.info.GetCluster().GetVolumesRecorded() { // older engines have no trash
		work.Go(func() {
			trashErr = guarded(func() (err error) {
				trash, err = list(true)
				return err
			})
		})
	}
	copies, err := list(false)
	work.Wait()
	if err = cmp.Or(err, trashErr); err != nil {
		return nil, err
	}
	return &volumeList{copies.GetVolumes(), trash.GetVolumes(), slices.Sorted(maps.Keys(copies.GetSilent()))}, nil
}

// only returns the copies of one volume.
func (l *volumeList) only(id string) *volumeList {
	isOwn := func(v *api.VolumeStatus) bool { return v.Id == id }
	own := &volumeList{copies: filtered(l.copies, isOwn), trash: filtered(l.trash, isOwn)}
	for _, v := range own.copies {
		if slices.Contains(l.silent, v.Node) {
			own.silent = append(own.silent, v.Node)
		}
	}
	return own
}

// volumeSizes has the bytes of copies by copyID, and nil for those that their nodes didn't measure.
type volumeSizes map[string]*uint64

// volumeSizes returns the newest sizes. If the last measurement lacks one of the wanted copies, as after a move, the
// next one is made after pollRetry instead of sizesEvery.
func (s *session) volumeSizes(cs *clusterState, wanted ...*api.VolumeStatus) volumeSizes {
	measure := func(ctx context.Context) (*volumeSizes, error) {
		l, err := fetchVolumeList(ctx, s.client, cs, "", true)
		if err != nil {
			return nil, err
		}
		sizes := volumeSizes{}
		for _, v := range slices.Concat(l.copies, l.trash) {
			sizes[copyID(v)] = v.Size
		}
		return &sizes, nil
	}
	sizes, _ := s.measured.get(s.ctx, sizesEvery, sizesWait, measure) // after an error, they are "not measured"
	if sizes == nil {
		return nil
	}
	isUnlisted := func(v *api.VolumeStatus) bool {
		_, ok := (*sizes)[copyID(v)]
		return !ok
	}
	if slices.ContainsFunc(wanted, isUnlisted) {
		_, _ = s.measured.get(s.ctx, pollRetry, 0, measure) // for a later frame
	}
	return *sizes
}

// text returns the size of some copies, as far as it is known.
func (sizes volumeSizes) text(all ...*api.VolumeStatus) string {
	var sum uint64
	known := 0
	for _, v := range all {
		if size := sizes[copyID(v)]; size != nil {
			sum, known = sum+*size, known+1
		}
	}
	switch {
	case known == len(all):
		return sizeText(sum)
	case known == 0:
		return "not measured"
	}
	return "at least " + sizeText(sum)
}

// copyID identifies a copy of a volume, also after it has gone to the trash.
func copyID(v *api.VolumeStatus) string {
	return fmt.Sprintf("%s@%s:%d:%s", url.PathEscape(v.Id), v.Node, v.Row.GetGeneration(), v.Row.GetNodeId())
}

// badge returns the state of a copy, and the reason for it.
func (l *volumeList) badge(v *api.VolumeStatus) (badge, string) {
	state, why := render.VolumeState(v)
	switch {
	case state == v.Condition && v.Problem != "":
		if state == api.VolumeUnowned {
			return badge{state, warn}, v.Problem // the data is there, and only has to be adopted
		}
		return badge{state, bad}, v.Problem
	case !v.Row.Busy() && slices.Contains(l.silent, v.Node):
		return badge{"unknown", warn}, "its node is not responding"
	case state == "":
		return badge{"not recorded", idle}, ""
	}
	return badgeOf(state), why
}
