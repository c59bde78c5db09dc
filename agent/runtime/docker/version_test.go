package docker

import (
	"testing"

	"github.com/docker/docker/api/types"
)

func TestVersionOf(t *testing.T) {
	for reported, want := range map[string]string{"29.1.2": "29.1.2", "": "API 1.56", "library-import": "API 1.56"} {
		if got := versionOf(types.Version{Version: reported, APIVersion: "1.56"}); got != want {
			t.Errorf("%q: %q, want %q", reported, got, want)
		}
	}
}
