package builtins

import "testing"

// What a playbook doesn't say about stopping and health is left to the image. Specifications had SIGTERM before images
// counted, so that has to stay: another value would replace all tasks after an upgrade.
func TestWhatIsLeftToTheImage(t *testing.T) {
	for args, want := range map[string]string{
		`image = "a"`:                                         "SIGTERM",
		`image = "a", stop_signal = "SIGTERM"`:                "TERM",
		`image = "a", stop_signal = "SIGINT"`:                 "SIGINT",
		`command = ["a"]`:                                     "SIGTERM",
		`command = ["a"], stop_signal = "SIGTERM"`:            "SIGTERM",
		`image = "a", health = health.none()`:                 "SIGTERM none",
		`image = "a", liveness = health.none()`:               "SIGTERM",
		`image = "a", sidecars = [sidecar("s", image = "a")]`: "SIGTERM SIGTERM",
		`image = "a", sidecars = [sidecar("s", image = "a", health = health.none())]`:  "SIGTERM SIGTERM none",
		`image = "a", sidecars = [sidecar("s", image = "a", stop_signal = "SIGTERM")]`: "SIGTERM TERM",
	} {
		s := evalWith(t, &Run{}, `service("web", `+args+`)`).(*Service).spec.Task
		got := s.StopSignal
		if s.Health != nil {
			got += " " + s.Health.Type
		}
		if s.Liveness != nil {
			t.Errorf("%s: liveness %v", args, s.Liveness)
		}
		for _, side := range s.Sidecars {
			got += " " + side.Task.StopSignal
			if side.Task.Health != nil {
				got += " " + side.Task.Health.Type
			}
		}
		if got != want {
			t.Errorf("%s: %s, want %s", args, got, want)
		}
	}
}
