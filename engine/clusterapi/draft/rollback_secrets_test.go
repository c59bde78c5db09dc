package draft

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// project returns the draft of a Compose project from "IMAGE URL KEY SHARED". web has the image, the automatic secrets
// URL and SHARED, and the declared secret key. worker only has SHARED.
func (h *history) project(text string) (*Draft, error) {
	words := strings.Fields(text)
	service := func(name, image string, secrets ...*api.FileRef) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1, Origin: "compose.yaml:2:3",
			Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image, Secrets: secrets},
			Update: &api.RolloutPolicy{Monitor: durationpb.New(time.Second), OnFailure: api.OnFailureRollback},
		}
	}
	value := func(name string) *api.FileRef { return &api.FileRef{Name: name, ValueOnly: true} }
	stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
		service("web", words[0], value("SHARED"), value("URL"), &api.FileRef{Name: "key", Path: "/key"}),
		service("worker", "v1", value("SHARED")),
	}}
	d := &Draft{Release: &api.Release{Stack: "app", Spec: stack, CausePhrase: phrase.Run}}
	for i, name := range []string{"URL", "key", "SHARED"} {
		stack.Secrets = append(stack.Secrets,
			&api.SecretSpec{Name: name, Source: &api.SecretSource{Env: name}, Origin: ".env:1"})
		d.givenSecrets = append(d.givenSecrets, &api.GivenSecret{Name: name, Value: []byte(words[i+1])})
	}
	return h.b.complete(h.t.Context(), d)
}

// runs returns what web runs, in the form of project. Its values have to be the current ones.
func (h *history) runs() string {
	v := h.b.View()
	web := v.Service("app/web").Spec
	words := []string{web.Task.Image}
	for _, name := range []string{"URL", "key", "SHARED"} {
		current := v.CurrentSecret("app", name)
		require.Equal(h.t, current.Digest, secretRef(web, name).Digest, name)
		value, err := h.b.Key.Open(state.SecretID("app", name), current.Sealed)
		require.NoError(h.t, err)
		words = append(words, string(value))
	}
	return strings.Join(words, " ")
}

// rollback returns the draft for arguments such as "web", "2 --secrets" or "".
func (h *history) rollback(args string) (d *Draft, err error) {
	b := *h.b
	if strings.Contains(args, "--secrets") {
		b.RollbackSecrets = AllSecrets
	} else if strings.Contains(args, "--keep-secrets") {
		b.RollbackSecrets = NoSecrets
	}
	switch {
	case strings.HasPrefix(args, "web"):
		d, err = b.RollbackService(h.t.Context(), "app/web")
	case args == "" || args[0] == '-':
		d, err = b.Rollback(h.t.Context(), "app", 0)
	default:
		d, err = b.Rollback(h.t.Context(), "app", uint64(args[0]-'0'))
	}
	if err != nil {
		return nil, err
	}
	return d, d.SetPace(b.View(), "")
}

// play runs a line of TestSecretsInRollbacks.
func (h *history) play(line string) {
	line, says, _ := strings.Cut(line, " | ")
	line, want, _ := strings.Cut(line, " -> ")
	verb, args, _ := strings.Cut(line, " ")
	switch verb {
	case "deploy":
		h.commit(h.project(args))
	case "begin":
		h.begin(h.project(args))
	case "scale":
		h.commit(h.b.Scale(h.t.Context(), "app/worker", 2, nil))
	case "rotate":
		name, text, _ := strings.Cut(args, " ")
		value, err := h.b.Seal("app", name, []byte(text))
		require.NoError(h.t, err)
		h.commit(h.b.Rotate(h.t.Context(), "app", value))
	case "refused":
		_, err := h.rollback(args)
		require.ErrorContains(h.t, err, says, line)
	case "rollback":
		d := h.commit(h.rollback(args))
		require.Equal(h.t, want, h.runs(), line)
		require.Contains(h.t, strings.Join(d.Warnings, "\n"), says, line)
	default:
		h.t.Fatalf("unknown line %q", line)
	}
}

func TestSecretsInRollbacks(t *testing.T) {
	// Each case follows the releases "v1 a k s" and "v2 a k s". After | comes what the rollback says.
	for name, lines := range map[string][]string{
		"a typo is undone, and then the code": {
			"deploy v2 b k s", "rollback -> v2 a k s | takes secret URL back to release 2", "rollback -> v1 a k s",
			"refused | nothing to roll back to",
		},
		"clients name the target": {"deploy v2 b k s", "rollback 2 -> v2 a k s", "rollback 3 -> v2 b k s"},
		"one value after another": {
			"deploy v2 b k s", "deploy v2 c k s", "rollback -> v2 b k s", "rollback -> v2 a k s",
			"rollback -> v1 a k s",
		},
		"a value that returns": {"deploy v2 b k s", "deploy v2 a k s", "rollback -> v2 b k s"},
		"behind later code":    {"deploy v2 b k s", "deploy v3 b k s", "rollback -> v2 b k s", "rollback -> v2 a k s"},
		"behind a scale":       {"deploy v2 b k s", "scale", "rollback -> v2 a k s | "},
		"in progress":          {"begin v2 b k s", "rollback -> v2 a k s"},
		"superseded":           {"begin v2 b k s", "deploy v2 c k s", "rollback -> v2 a k s"},
		"after an automatic rollback": {
			"deploy v2 b k s", "deploy bad c k s", "refused | was rolled back", "rollback 2 -> v2 a k s",
		},
		"with new code, it stays": {
			"deploy v3 b k s", "rollback -> v2 b k s | `orch rollback app 2 --secrets`",
			"rollback 2 --secrets -> v2 a k s",
		},
		"--secrets completes the last rollback": {
			"deploy v3 b l s", "rollback -> v2 b l s | secrets URL and key", "rollback --secrets -> v2 a k s",
			"rollback --secrets -> v1 a k s",
		},
		"past other code, it stays": {"deploy v2 b k s", "rollback 1 -> v1 b k s | Release 3 only changed secret URL"},
		"--keep-secrets":            {"deploy v2 b k s", "rollback --keep-secrets -> v1 b k s | skips it"},
		"a declared secret stays": {
			"deploy v2 b l s", "rollback -> v1 b l s | just that release, run `orch rollback app 2 --secrets`",
			"rollback 2 --secrets -> v2 a k s",
		},
		"a rotation stays": {"rotate URL b", "rollback -> v1 b k s | Release 3 only changed secret URL"},
		"nor is it undone with a typo": {
			"deploy v2 b k s", "rotate URL c", "rollback 2 -> v2 c k s | --secrets", "rollback -> v1 c k s",
		},
		"a typo behind a rotation": {
			"deploy v2 b k s", "rotate key l", "rollback -> v2 a l s | Release 4 only changed secret key",
		},
		"--secrets undoes a rotation": {"rotate key l", "rollback --secrets -> v2 a k s"},
		"nothing but secrets is left": {
			"rollback -> v1 a k s", "rotate key l", "refused | to undo that, run `orch rollback app 3 --secrets`",
		},
		"one service":             {"deploy v2 b k s", "rollback web -> v2 a k s", "rollback web -> v1 a k s"},
		"a service, then a stack": {"deploy v2 b k s", "rollback web -> v2 a k s", "rollback -> v1 a k s"},
		"a service with new code": {
			"deploy v3 b k s", "rollback web -> v2 b k s | `orch rollback app/web --secrets`",
			"rollback web --secrets -> v2 a k s",
		},
		"a shared secret": {
			"deploy v2 a k t", "refused web | shares with worker",
			"rollback web --secrets -> v2 a k s | also updates worker",
		},
		"a shared secret stays": {"deploy v2 a k t", "rollback web --keep-secrets -> v1 a k t | skips it"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			h.play("deploy v1 a k s")
			h.play("deploy v2 a k s")
			for _, line := range lines {
				h.play(line)
			}
		})
	}
}

func TestEveryKeptReleaseHasItsValues(t *testing.T) {
	h := newHistory(t)
	for _, url := range "abcdefghijk" {
		h.play("deploy v1 " + string(url) + " k s")
	}
	h.play("rollback 2 -> v1 b k s")
}

func TestAnAbortedRollbackKeepsTheNewerValue(t *testing.T) {
	h := newHistory(t)
	h.play("deploy v1 a k s")
	h.play("deploy v1 b k s")
	h.begin(h.rollback(""))
	abort := &api.SignalRollout{ServiceId: "app/web", Signal: api.SignalAbort, By: "ann"}
	_, err := h.Propose(&api.Command{Kind: &api.Command_SignalRollout{SignalRollout: abort}})
	require.NoError(t, err)
	require.NoError(t, h.Advance(time.Minute))
	require.Equal(t, "v1 b k s", h.runs())
	h.play("rollback -> v1 a k s")
}

func TestAFailedReleaseKeepsTheValueOfAnInterruptedRollback(t *testing.T) {
	h := newHistory(t)
	h.play("deploy v1 a k s")
	h.play("deploy v1 b k s")
	h.begin(h.rollback(""))
	h.play("deploy bad c k s")
	require.Equal(t, "v1 a k s", h.runs())
}

func TestDeployingAnUndoneValueIsARevert(t *testing.T) {
	h := newHistory(t)
	h.play("deploy v1 a k s")
	h.play("deploy v1 b k s")
	h.play("rollback -> v1 a k s")
	h.play("scale")
	for next, isRevert := range map[string]bool{"v1 b k s": true, "v2 b k s": true, "v1 c k s": false} {
		d, err := h.project(next)
		require.NoError(t, err)
		reverts := strings.Join(d.Reverts(h.b.View(), h.Now), "\n")
		require.Equal(t, isRevert, strings.Contains(reverts, "rollback to 1, which took back secret URL"), reverts)
	}
}

func TestAPlaybooksOwnSecretIsNotAutomatic(t *testing.T) {
	d, err := newHistory(t).project("v1 a k s")
	require.NoError(t, err)
	stack := d.Release.Spec
	url := spec.Find(stack.Secrets, "URL")
	require.True(t, isAutomaticSecret(stack, url))
	url.Origin = "shop.star:3:1"
	require.False(t, isAutomaticSecret(stack, url))
}
