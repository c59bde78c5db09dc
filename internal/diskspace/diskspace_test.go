package diskspace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckRoom(t *testing.T) {
	require.NoError(t, Space{Size: 100, Used: 90, Free: 10, Inodes: 5, InodesUsed: 4}.CheckRoom("/a", 10))
	require.NoError(t, Space{}.CheckRoom("/a", 10), "it reports no size")
	require.EqualError(t, Space{Size: 100, Used: 91, Free: 9}.CheckRoom("/a", 10), "the disk of /a is full")
	require.ErrorContains(t, Space{Size: 100, Free: 99, Inodes: 5, InodesUsed: 5}.CheckRoom("/a", 10), "no inodes left")
}
