package bytesize_test

import (
	"math"
	"testing"

	"orch/internal/bytesize"
)

func TestSizes(t *testing.T) {
	for n, want := range map[uint64][2]string{
		0:              {"0 B", "0B"},
		1023:           {"1023 B", "1023B"},
		10200:          {"9.961 KiB", "10K"},
		1<<20 - 1:      {"1024 KiB", "1.0M"},
		1536:           {"1.5 KiB", "1.5K"},
		64 << 20:       {"64 MiB", "64M"},
		1e9:            {"953.7 MiB", "954M"},
		1020 << 20:     {"1020 MiB", "1020M"},
		1 << 40:        {"1024 GiB", "1.0T"},
		10 << 40:       {"10 TiB", "10T"},
		math.MaxUint64: {"16 EiB", "16E"},
	} {
		if got := [2]string{bytesize.Format(n), bytesize.Short(n)}; got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestProgress(t *testing.T) {
	for want, n := range map[string][2]int64{"25% of 2 KiB": {512, 2048}, "100% of 1 B": {2, 1}, "0% of 0 B": {}} {
		if got := bytesize.Progress(n[0], n[1]); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
