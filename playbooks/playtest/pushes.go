package playtest

import (
	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/builtins"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/internal/span"
)

// readPushes reads the new images that appear under the tags of services.
func (s *scenario) readPushes() error {
	if err := s.call.entries("pushes", s.addPushes); err != nil || len(s.play.Pushes) == 0 {
		return err
	}
	s.play.PinTags()
	return nil
}

func (s *scenario) addPushes(service string, given starlark.Value) error {
	if err := s.checkService("pushes", service); err != nil {
		return err
	}
	svc := spec.Find(s.play.After.Spec.Services, service)
	if svc == nil || !spec.HasMutableTag(svc.Task) {
		return s.call.errorf("pushes", "names service %q, which follows no tag of a registry in the new release",
			service)
	}
	byTime, isDict := given.(*starlark.Dict)
	if !isDict {
		return s.call.errorf("pushes", `must give %q a dict such as {"1h": "good"}, not %s`, service, show(given))
	}
	for key, value := range byTime.Entries() {
		text, _ := starlark.AsString(key)
		after, err := span.Parse(text)
		if err != nil || after < 0 {
			return s.call.errorf("pushes", `must give %q times such as "1h", not %s`, service, show(key))
		}
		if after >= s.play.Watch {
			return s.call.errorf("pushes", "has an image for %q after %s, so watch must be longer than that",
				service, text)
		}
		quality, _ := starlark.AsString(value)
		if quality != "good" && quality != "bad" {
			return s.call.errorf("pushes", `must call an image "good" or "bad", not %s`, show(value))
		}
		s.play.Pushes = append(s.play.Pushes, simulate.Push{Tag: svc.Task.Image, After: after, IsBad: quality == "bad"})
	}
	return nil
}

func refreshesValue(all []*simulate.PlayedRefresh) starlark.Value {
	return builtins.ListOf(all, func(r *simulate.PlayedRefresh) starlark.Value {
		return starlarkstruct.FromStringDict(starlark.String("refresh"), starlark.StringDict{
			"at": seconds(r.At), "services": builtins.StringList(r.Services), "outcome": starlark.String(r.Outcome),
			"backups": builtins.StringList(r.Backups),
		})
	})
}
