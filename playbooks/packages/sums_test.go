package packages

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSumsPinFilesWithSpacesInTheirNames(t *testing.T) {
	content := Content{"web.star": []byte("a"), "docs/Read  me.md": []byte("b")}
	written := &Sums{Files: map[string]string{}}
	written.Add("acme", content)

	read, err := ParseSums(written.Format())
	require.NoError(t, err)
	require.NoError(t, read.Check("acme", content))

	_, err = ParseSums([]byte("@acme//web.star not a hash\n"))
	require.ErrorContains(t, err, "pins nothing")
}
