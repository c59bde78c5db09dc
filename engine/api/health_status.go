package api

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// SetStatuses makes an HTTP check accept these statuses, which must be sorted and distinct. A single one is stored as
// older versions know it.
func (c *HealthCheck) SetStatuses(all []int) {
	if len(all) == 1 {
		c.HttpStatus = uint32(all[0])
		return
	}
	var runs []string // of consecutive statuses, such as "200-204"
	for i := 0; i < len(all); i++ {
		first := all[i]
		for i+1 < len(all) && all[i+1] == all[i]+1 {
			i++
		}
		if all[i] == first {
			runs = append(runs, strconv.Itoa(first))
		} else {
			runs = append(runs, fmt.Sprintf("%d-%d", first, all[i]))
		}
	}
	c.HttpStatuses = strings.Join(runs, ",")
}

// AcceptsStatus reports whether an HTTP check passes with a status. One that names none accepts 200 to 399.
func (c *HealthCheck) AcceptsStatus(status int) bool {
	if c.HttpStatus != 0 {
		return status == int(c.HttpStatus)
	}
	for run := range strings.SplitSeq(cmp.Or(c.HttpStatuses, "200-399"), ",") {
		from, to, _ := strings.Cut(run, "-")
		if to == "" { // a single status
			to = from
		}
		first, _ := strconv.Atoi(from)
		last, err := strconv.Atoi(to)
		if err == nil && first <= status && status <= last {
			return true
		}
	}
	return false
}
