package usage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailedMount(t *testing.T) {
	const hostname = "\n9 1 8:1 /containers/c/hostname /etc/hostname rw - ext4 /dev/sda1 ro\n"
	for name, c := range map[string]struct{ line, want string }{
		"healthy":              {"2 1 8:17 / /data rw - ext4 /dev/sdb1 rw,errors=remount-ro", ""},
		"remounted":            {`2 1 8:17 / /my\040data rw,noatime master:1 - ext4 /dev/sdb1 ro`, "/my data"},
		"aborted":              {"2 1 8:17 / /data rw - ext4 /dev/sdb1 rw,emergency_ro", "/data"},
		"read-only on purpose": {"2 1 8:17 / /data ro - ext4 /dev/sdb1 ro", ""},
		"not a disk":           {"2 1 0:20 / /sys rw - sysfs sysfs ro", ""},
		"Docker's disk":        {"2 1 8:1 /volumes/v /data rw - ext4 /dev/sda1 ro", ""},
	} {
		require.Equal(t, c.want, failedMount(c.line+hostname), name)
	}
}
