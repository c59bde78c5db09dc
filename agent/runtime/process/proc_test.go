package process

import (
	"context"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The kernel refuses a descriptor for a thread, as kernels before 5.10 refuse a non-blocking one for any process.
func TestAwaitWithoutADescriptor(t *testing.T) {
	threads, err := os.ReadDir("/proc/self/task")
	require.NoError(t, err)
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		require.NoError(t, err)
		p := processOf(id)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		err = p.await(ctx)
		cancel()
		if p.isAlive() {
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
	}
}
