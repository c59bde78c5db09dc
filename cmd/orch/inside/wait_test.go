package inside

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyALongWaitForAServiceIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		printed := func(target string, takes time.Duration) string {
			var out strings.Builder
			stop := explainWait(&out, target)
			<-time.After(takes)
			stop()
			<-time.After(time.Hour)
			return out.String()
		}
		require.Contains(t, printed("shop/web", time.Minute), "`orch ps`")
		require.Empty(t, printed("shop/web", time.Second))
		require.Empty(t, printed("shop/web.1#1", time.Minute))
	})
}
