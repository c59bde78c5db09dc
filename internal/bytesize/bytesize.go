// Package bytesize formats numbers of bytes for people. It is pure.
package bytesize

import "fmt"

// Format returns a size with four digits and a binary unit, such as "1.5 GiB". Sizes stay in GiB as long as four digits
// suffice, as in the reasons that clusters have stored for waiting tasks.
func Format[T int64 | uint64](bytes T) string {
	units := [...]string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	n, unit := float64(bytes), 0
	for ; n >= 9999.5 || n >= 1024 && units[unit] != "GiB"; unit++ {
		n /= 1024
	}
	return fmt.Sprintf("%.4g %s", n, units[unit])
}

// Progress returns how much of a transfer is done: "40% of 38.6 MiB". The text changes at most 100 times.
func Progress(done, total int64) string {
	return fmt.Sprintf("%d%% of %s", min(done, total)*100/max(total, 1), Format(total))
}

// Short returns a size for narrow columns, as `ls -h` does: "1.5G".
func Short[T uint64 | float64](bytes T) string {
	n, unit := float64(bytes), 0
	for ; n >= 1023.5; unit++ {
		n /= 1024
	}
	if unit > 0 && n < 9.95 {
		return fmt.Sprintf("%.1f%c", n, "BKMGTPE"[unit])
	}
	return fmt.Sprintf("%.0f%c", n, "BKMGTPE"[unit])
}
