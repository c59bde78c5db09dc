package history

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// Answer answers an engine's query. It leaves out what only the node's own forecasts need.
func (s *Store) Answer(ctx context.Context, q *api.HistoryQuery) (*api.NodeHistory, error) {
	h, err := s.read(ctx, q, api.MaxHistoryPoints)
	if err != nil {
		return nil, err
	}
	for _, p := range h.Host {
		for i, d := range p.Disks { // the consumers are of all stacks
			p.Disks[i] = &api.DiskPoint{Path: d.Path, Used: d.Used, UsedPeak: d.UsedPeak, Total: d.Total}
		}
	}
	return h, nil
}

// maxOwnPoints is the most points of versions that a node reads for itself.
const maxOwnPoints = 10 * api.MaxHistoryPoints

// Read returns a part of the history with all its fields, including the unfinished interval.
func (s *Store) Read(ctx context.Context, q *api.HistoryQuery) (*api.NodeHistory, error) {
	return s.read(ctx, q, maxOwnPoints)
}

// read needs memory for its result and for one file, however long the range is.
func (s *Store) read(ctx context.Context, q *api.HistoryQuery, maxPoints int) (*api.NodeHistory, error) {
	if err := q.Validate(); err != nil {
		return nil, err
	}
	r := newReduction(q)
	days, err := s.days()
	if err != nil {
		return nil, fmt.Errorf("cannot read the history: %w", err)
	}
	for _, d := range days {
		if !r.coversDay(d) {
			continue
		}
		if err := r.addDay(ctx, s.folderOf(d), maxPoints); err != nil {
			return nil, fmt.Errorf("cannot read the history: %w", err)
		}
	}
	// This comes after the files, so that an interval which is written meanwhile isn't counted twice.
	s.mu.Lock()
	if s.current != nil {
		r.addInterval(s.current)
	}
	s.mu.Unlock()
	return r.result(), nil
}

// reduction combines intervals to the steps of a query.
type reduction struct {
	query            *api.HistoryQuery
	first            uint32 // number of the first interval
	intervalsPerStep uint32

	recorded map[uint32]bool // the intervals that have a record of the host
	host     map[uint32]*hostSum
	versions map[versionName]map[uint32]*versionSum // by step
	points   int                                    // in versions
}

type versionName struct{ service, hash string }

func newReduction(q *api.HistoryQuery) *reduction {
	return &reduction{
		query: q, first: intervalAt(q.From.AsTime()),
		intervalsPerStep: uint32(q.Step.AsDuration() / api.HistoryInterval),
		recorded:         map[uint32]bool{}, host: map[uint32]*hostSum{},
		versions: map[versionName]map[uint32]*versionSum{},
	}
}

func (r *reduction) stepOf(interval uint32) (step uint32, isInRange bool) {
	if interval < r.first {
		return 0, false
	}
	step = (interval - r.first) / r.intervalsPerStep
	return step, step < r.query.Steps
}

func (r *reduction) coversDay(d day) bool {
	_, isInRange := r.stepOf(max(r.first, intervalAt(d.start())))
	return isInRange && d >= dayOf(r.first)
}

// selects reports whether the query names a series' stack and service.
func (r *reduction) selects(s series) bool {
	if r.query.Stacks[s.stack()] == nil {
		return false
	}
	return len(r.query.Services) == 0 || slices.Contains(r.query.Services, s.service)
}

// firstOfLife returns the first interval in which a series belongs to the stack that the query means by its name.
func (r *reduction) firstOfLife(s series) uint32 {
	created := r.query.Stacks[s.stack()].AsTime()
	switch s.stackCreated {
	case created.UnixNano():
		return 0
	case 0: // the node didn't know which stack of that name it was, so only the time can tell
		return intervalAt(created) + 1
	default:
		return never
	}
}

const never = math.MaxUint32

func (r *reduction) addDay(ctx context.Context, folder string, maxPoints int) error {
	messages, _, err := readRecords(filepath.Join(folder, hostFile))
	if err != nil {
		return err
	}
	for _, m := range messages {
		p := &api.HostPoint{}
		if proto.Unmarshal(m, p) == nil && p.Seconds > 0 {
			r.addHost(p)
		}
	}
	names, err := listFolder(folder)
	if err != nil {
		return err
	}
	for _, name := range names {
		s, isSeries := parseFileName(name)
		if !isSeries || !r.selects(s) || r.firstOfLife(s) == never {
			continue
		}
		if err := cmp.Or(ctx.Err(), r.addSeries(filepath.Join(folder, name), s)); err != nil {
			return err
		}
		if r.points > maxPoints {
			return fmt.Errorf("it has more than %d points; ask for fewer services or steps", maxPoints)
		}
	}
	return nil
}

func (r *reduction) addSeries(path string, s series) error {
	messages, _, err := readRecords(path)
	record := &api.VersionHistory{}
	firstOfLife := r.firstOfLife(s)
	for _, m := range messages {
		if proto.Unmarshal(m, record) == nil {
			r.addVersion(s.service, record, firstOfLife)
		}
	}
	return err
}

func (r *reduction) addInterval(i *interval) {
	r.addHost(i.hostPoint())
	for key, record := range i.versionRecords() {
		if r.selects(key.series) {
			r.addVersion(key.series.service, record, r.firstOfLife(key.series))
		}
	}
}

func (r *reduction) addHost(p *api.HostPoint) {
	step, isInRange := r.stepOf(p.Step)
	if !isInRange {
		return
	}
	r.recorded[p.Step] = true
	if r.host[step] == nil {
		r.host[step] = &hostSum{}
	}
	r.host[step].add(p)
}

func (r *reduction) addVersion(service string, record *api.VersionHistory, firstOfLife uint32) {
	name := versionName{service, record.Version}
	for _, p := range record.Points {
		if !r.recorded[p.Step] || p.Step < firstOfLife {
			continue
		}
		step, _ := r.stepOf(p.Step)
		if r.versions[name] == nil {
			r.versions[name] = map[uint32]*versionSum{}
		}
		if r.versions[name][step] == nil {
			r.versions[name][step] = &versionSum{}
			r.points++
		}
		if !r.query.Latency {
			p.Latency = nil
		}
		r.versions[name][step].add(p, float64(intervalSeconds))
	}
}

func (r *reduction) result() *api.NodeHistory {
	h := &api.NodeHistory{}
	for _, step := range slices.Sorted(maps.Keys(r.host)) {
		h.Host = append(h.Host, r.host[step].point(step))
	}
	for name, sums := range r.versions {
		v := &api.VersionHistory{Service: name.service, Version: name.hash}
		for _, step := range slices.Sorted(maps.Keys(sums)) {
			v.Points = append(v.Points, sums[step].point(step, r.host[step].seconds()))
		}
		h.Versions = append(h.Versions, v)
	}
	slices.SortFunc(h.Versions, func(a, b *api.VersionHistory) int {
		return cmp.Or(
			cmp.Compare(a.Service, b.Service),
			cmp.Compare(a.Points[0].Step, b.Points[0].Step),
			cmp.Compare(a.Version, b.Version),
		)
	})
	return h
}
