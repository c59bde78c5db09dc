package worker_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"orch/agent/worker"
	"orch/engine/api"
)

const password = "${orch:secret:pw}"

func withPassword(a *api.Assignment) {
	a.Spec.Secrets = []*api.FileRef{{Name: "pw", ValueOnly: true}}
	a.SecretValues = map[string]string{"pw": "hunter2\n"}
}

func TestSecretsOfASidecar(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, withPassword, with("logs after alone"), func(a *api.Assignment) {
			side := a.Spec.Sidecars[0].Task
			side.Command, side.Env = []string{"-p" + password}, map[string]string{"PW": password, "A": "b"}
		}))
		r.want(main, up, true, "")
		if side := r.rt.started; side.Spec.Command[0] != "-phunter2" || side.Spec.Env["PW"] != "hunter2" ||
			!slices.Equal(side.SecretEnv, []string{"PW"}) || len(side.Secrets) != 1 {
			r.Errorf("the sidecar is %+v", side)
		}
	})
}

func TestMessagesConcealSecrets(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, withPassword))
		if _, out, err := r.w.Exec(r.Context(), main, []string{"echo", "hunter2"}); out != password || err != nil {
			r.Errorf("a probe printed %q, %v", out, err)
		}
		r.rt.things[main].lines = []string{"unknown option -phunter2"}
		r.rt.exit(main, 1)
		r.settle(0)
		r.want(main, failed, false, "unknown option -p"+password)

		r.rt.prepare = errors.New(`exec: "hunter2": not found`)
		r.assign(false, as("web/app.1#2", withPassword))
		r.want("web/app.1#2", failed, false, `exec: "`+password+`": not found`)
	})
}

func withKey(revision, value string) func(*api.Assignment) {
	return func(a *api.Assignment) {
		a.Revision, a.Files = revision, []*api.TaskFile{{Name: "key", Secret: true, Content: []byte(value)}}
	}
}

func TestAnAdoptedTaskConcealsAllItsSecrets(t *testing.T) {
	const key = "${orch:secret:key}"
	filler := strings.Repeat("x", 194)
	for line, want := range map[string]string{
		"no hunter2":             "no " + password,
		"no second-line":         "no " + key,
		"no new-key, first-line": "no " + key + ", " + key,
		filler + "hunter2":       filler + password + "…",
	} {
		bubble(t, func(r *rig) {
			first := withKey("", "first-line\nsecond-line\n")
			r.assign(true, as(main, withPassword, first))
			r.begin()
			r.assign(true, as(main, withPassword, first, wasUp))
			r.assign(false, as(main, withKey("2", "new-key")))
			r.rt.things[main].lines = []string{line}
			r.rt.exit(main, 1)
			r.settle(0)
			r.want(main, failed, false, want+"; exited with code 1")
		})
	}
}

func TestTheReasonOfAnyCheckIsConcealed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, withPassword, func(a *api.Assignment) {
			a.Spec.Health = &api.HealthCheck{Type: "ready"}
		}))
		r.health["ready"] <- worker.Health{Reason: "GET /: 500: no hunter2"}
		r.settle(0)
		r.want(main, starting, false, "500: no "+password)
	})
}

func TestAPlaceholderIsNeverTakenForAPassword(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, withPassword, func(a *api.Assignment) {
			a.Spec.Command, a.SecretValues = []string{"--requirepass", password}, nil
		}))
		r.want(main, failed, false, `no value for secret "pw"`)
		if r.rt.done("start", main) > 0 {
			r.Error("it was started")
		}
	})
}
