package eval

import (
	"context"
	"errors"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.starlark.net/starlark"
)

// An operation that can't be cancelled, such as doubling a string of gigabytes, delays
// the error by little more than the limit.
func TestAnOperationThatCannotBeCancelled(t *testing.T) {
	for want, limit := range map[string]time.Duration{
		"the playbook took longer than 20ms": 20 * time.Millisecond, "interrupted": time.Hour,
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		var released atomic.Bool
		o := Options{MaxTime: limit, cancelTimeout: time.Millisecond}
		_, err := bounded(ctx, &starlark.Thread{}, o, "web.star", func(func()) (string, error) {
			if want == "interrupted" {
				interrupt()
			}
			for !released.Load() {
				runtime.Gosched()
			}
			return "late", nil
		})
		released.Store(true)
		interrupt()
		var mistake *Error
		if !errors.As(err, &mistake) || err.Error() != "web.star: "+want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// The work after the evaluation has no limit: it may take long for a large playbook.
func TestOnlyTheThreadIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Path: "web.star", MaxTime: time.Second}
		got, err := bounded(t.Context(), &starlark.Thread{}, o, "web.star", func(evaluated func()) (string, error) {
			evaluated()
			<-time.After(time.Minute)
			return "all of it", nil
		})
		if got != "all of it" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
	})
}

// If the operation does end, the error has its position.
func TestADoublingStringHasItsPlace(t *testing.T) {
	files := map[string][]byte{"web.star": []byte(`
def grow():
    s = "x"
    for _ in range(60):
        s = s + s
grow()
`)}
	o := Options{Bundle: newBundle("web.star", files), MaxMemory: 8 << 20, MaxTime: time.Hour, cancelTimeout: time.Hour}
	_, err := Eval(t.Context(), o)
	inLoop := regexp.MustCompile(`^web\.star:[45]:`) // the limit is seen between two operations
	if err == nil || !inLoop.MatchString(err.Error()) || !strings.Contains(err.Error(), " 8 MiB") {
		t.Errorf("got %v", err)
	}
}
