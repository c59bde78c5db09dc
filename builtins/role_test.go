package builtins

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestChecksOfRolesAreFastUnlessToldOtherwise(t *testing.T) {
	run := &Run{}
	s := evalWith(t, run, `service("db", image = "x", roles = {
    "standby": health.cmd(["x"], retries = 3),
    "primary": role(health.http("/", port = 80, timeout = "3s"), single = True),
})`).(*Service)
	assert.Empty(t, run.Problems)
	var got [][]any
	for _, r := range s.spec.Task.Roles {
		c := r.Check
		got = append(got, []any{r.Name, r.Single, c.Interval.AsDuration(), c.Timeout.AsDuration(), int(c.Retries)})
	}
	assert.Equal(t, [][]any{
		{"primary", true, 500 * time.Millisecond, 3 * time.Second, 2},
		{"standby", false, time.Second, 2 * time.Second, 3},
	}, got)
}
