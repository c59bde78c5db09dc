package builtins

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestEmptyPartsOfAUserAreReadAsDockerReadsThem(t *testing.T) {
	for given, want := range map[string]string{"": "", ":": "0", "7:": "7", ":8": "0:8", "7:8": "7:8", "www": "www"} {
		run := &Run{}
		s := messageOf(evalWith(t, run, fmt.Sprintf(`service("a", image = "x", user = %q)`, given)))
		assert.Empty(t, run.Problems, given)
		assert.Equal(t, want, s.(*api.ServiceSpec).Task.User, given)
	}
}
