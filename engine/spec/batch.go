package spec

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// BatchSize returns the size of a batch of n slots: parallelism is a number or a percentage
// (rounded up), "0" means all of them, "" one.
func BatchSize(parallelism string, n int) (int, error) {
	switch parallelism {
	case "":
		return 1, nil
	case "0":
		return max(n, 1), nil
	}
	v, err := Amount(parallelism, n)
	if err != nil {
		return 0, fmt.Errorf("parallelism %q: %w", parallelism, err)
	}
	if v == 0 && n > 0 {
		return 0, fmt.Errorf("parallelism %q is less than one task", parallelism)
	}
	return max(v, 1), nil
}

// Amount returns the number that text means of n: "2", or "25%" (rounded up).
func Amount(text string, n int) (int, error) {
	if p, ok := strings.CutSuffix(text, "%"); ok {
		v, err := strconv.ParseFloat(p, 64)
		if err != nil || !(v >= 0 && v <= 100) { // negated so that NaN fails, too
			return 0, fmt.Errorf("%q isn't between 0%% and 100%%", text)
		}
		return int(math.Ceil(v * float64(n) / 100)), nil
	}
	v, err := strconv.Atoi(text)
	if err != nil || v < 0 {
		return 0, fmt.Errorf("%q is neither a number nor a percentage such as 25%%", text)
	}
	return v, nil
}
