package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMountWhoseSourceHasNoValueIsAnError(t *testing.T) {
	f := &serviceFlags{mounts: []string{"type=volume,source,target=/data"}}
	require.NotPanics(t, func() {
		_, err := f.project("shop", "web", []string{"nginx"}, object{})
		require.ErrorContains(t, err, "source needs the name of a volume")
	})
}
