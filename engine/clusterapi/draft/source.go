package draft

import (
	"maps"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/lazyregexp"
)

// A release's source says which code it runs: a Git commit, and the operator's message. It is the client's claim, and
// no hash includes it. Source.Services has the exceptions, such as a service that was rolled back alone.
//
// Source.Untracked lists the files in a Compose project's writable folders that didn't come from Git. With it, the CLI
// can tell such a file from one that a later commit has deleted, and so doesn't prune it.

// recordsSources is the command set since which a release has a source.
const recordsSources = 12

// commitID matches Git's SHA-1 and SHA-256 ids.
var commitID = lazyregexp.New(`^([0-9a-f]{40}|[0-9a-f]{64})$`)

// givenSource returns what a release records of the source that a client has sent.
func givenSource(given *api.Source) (*api.Source, error) {
	services := map[string]*api.Source{}
	for name, source := range given.GetServices() {
		cleaned, err := cleanSource(source)
		if err != nil {
			return nil, err
		}
		services[name] = cleaned
	}
	out, err := cleanSource(given)
	if err != nil {
		return nil, err
	}
	out.Untracked = slices.Clone(given.GetUntracked())
	out.Services = services
	return out, nil
}

// cleanSource returns the message and the commit of a source, which may be nil, with each text cut to one line.
func cleanSource(s *api.Source) (*api.Source, error) {
	message := spec.SourceLine(s.GetMessage())
	if s.GetCommit() == "" {
		return &api.Source{Message: message}, nil
	}
	if !commitID.MatchString(s.Commit) {
		return nil, invalid("invalid commit %q: send the full id that `git rev-parse HEAD` prints",
			spec.SourceLine(s.Commit))
	}
	return &api.Source{Message: message, Commit: s.Commit, Subject: spec.SourceLine(s.Subject), Dirty: s.Dirty}, nil
}

// settleSource drops what the draft's source says about services that it doesn't have. It drops all of it while an
// engine can't store it, since that must not keep anybody from deploying.
func (d *Draft) settleSource(v state.View) {
	r := d.Release
	maps.DeleteFunc(r.Source.GetServices(), func(name string, _ *api.Source) bool { return serviceIn(r, name) == nil })
	d.settleUntracked(v)
	if proto.Size(r.Source) == 0 || v.Cluster().GetVersion() < recordsSources {
		r.Source = nil
	}
}

// settleUntracked limits Source.untracked to the files that the draft declares.
func (d *Draft) settleUntracked(v state.View) {
	source := d.Release.Source
	// The entries have the form VOLUME/PATH.
	given := source.GetUntracked()
	if len(given) == 0 {
		return
	}
	source.Untracked = nil
	// The list names exceptions to a commit, so it means nothing without one.
	if source.Commit == "" {
		return
	}
	// Engines before keepsDataSet can't store the list. Without it, the files must not pass for a part of the commit.
	if v.Cluster().GetVersion() < keepsDataSet {
		source.Dirty = true
		return
	}
	for _, vol := range d.Release.Spec.Volumes {
		for _, name := range spec.FilePaths(vol) {
			if file := path.Join(vol.Name, name); slices.Contains(given, file) {
				source.Untracked = append(source.Untracked, file)
			}
		}
	}
}

// setSource records the code of one service, where nil means unknown. If all services then run that code, it becomes
// the source of the whole release.
func (d *Draft) setSource(service string, code *api.Source) {
	r := d.Release
	if proto.Equal(spec.ServiceSource(r.Source, service), code) {
		return
	}
	runsOtherCode := func(s *api.ServiceSpec) bool {
		return s.Name != service && !proto.Equal(spec.ServiceSource(r.Source, s.Name), code)
	}
	if !slices.ContainsFunc(r.Spec.Services, runsOtherCode) {
		r.Source = code
		return
	}
	if r.Source == nil {
		r.Source = &api.Source{}
	}
	if r.Source.Services == nil {
		r.Source.Services = map[string]*api.Source{}
	}
	if code == nil {
		code = &api.Source{} // without an entry, the service would have the release's source
	}
	r.Source.Services[service] = code
}

// setDivergedSources records the code of the services that don't run what the current release declares, as after a
// release that failed halfway.
func (d *Draft) setDivergedSources(v state.View, st *api.Stack) {
	release := currentRelease(v, st)
	for _, s := range d.Release.Spec.Services {
		version := spec.Version(s.Task)
		if inRelease := serviceIn(release, s.Name); inRelease == nil || spec.Version(inRelease.Task) != version {
			// The bound is exclusive, so this searches all releases up to the newest.
			d.setSource(s.Name, v.VersionSource(st.Name, s.Name, version, st.Release+1))
		}
	}
}

// runningSource returns the code that a stack runs or is being updated to, or nil.
func runningSource(v state.View, stack string) *api.Source {
	st := v.Stack(stack)
	if st == nil || st.Removed {
		return nil
	}
	return draftOfRunning(v, st).Release.Source
}
