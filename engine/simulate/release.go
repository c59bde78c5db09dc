package simulate

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/rename"
)

// Source is a stack with the bundle and parameters that it was evaluated from.
type Source struct {
	Spec       *api.StackSpec
	Bundle     *api.Bundle // with its strategies; nil: they are the library's
	ParamsJSON string
	Secrets    []*api.SecretValue // new values that come with it
	NoStart    bool               // a new or stopped stack is left stopped
}

// Apply commits a stack as its next release.
func (w *World) Apply(s *api.StackSpec, cause string) (state.Result, error) {
	return w.ApplySource(Source{Spec: s}, cause)
}

// ApplySource commits a stack with its bundle as its next release.
// It does the part of a deployment that needs no registry or node. cause is the text that the history of releases
// shows, such as "run".
func (w *World) ApplySource(from Source, cause string) (state.Result, error) {
	s := proto.CloneOf(from.Spec)
	spec.Normalize(s)
	if err := spec.Validate(s); err != nil {
		return state.Result{Err: err}, err
	}
	// A renamed volume is stored under its first name, so Resolve puts that name into s.
	names := rename.Of(w.State.View(), s.Name)
	if err := names.Resolve(s); err != nil {
		return state.Result{Err: err}, err
	}
	versions := map[string]string{}
	for _, svc := range s.Services {
		versions[svc.Name] = spec.Version(svc.Task)
	}
	return w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: &api.Release{
			Stack: s.Name, Spec: s, CausePhrase: phrase.Quote(cause),
			BundleHash: from.Bundle.GetHash(), ParamsJson: from.ParamsJSON,
		},
		Bundle: from.Bundle, Versions: versions, BaseRelease: w.State.View().Stack(s.Name).GetRelease(),
		Secrets: from.Secrets, KeepStopped: from.NoStart, VolumeNames: names.Row(),
	}}})
}

// Signal sends a signal, as `orch rollout signal` does.
func (w *World) Signal(service, signal string) error {
	s := &api.SignalRollout{ServiceId: service, Signal: signal, By: operator}
	return w.commit(&api.Command{Kind: &api.Command_SignalRollout{SignalRollout: s}})
}

// SetStack stops, starts or removes a stack.
func (w *World) SetStack(name, action string) error {
	return w.commit(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: name, Action: action}}})
}
