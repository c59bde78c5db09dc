package place

import (
	"fmt"
	"regexp"
	"testing"
)

// TestReasonsToStartEmpty tries all claims against the four reasons, so that no further one slips in.
func TestReasonsToStartEmpty(t *testing.T) {
	// The digits are the fields of claims, in their order.
	reasons := map[string]*regexp.Regexp{
		"a global service keeps it":                         regexp.MustCompile(`^1......$`),
		"another replica has it":                            regexp.MustCompile(`^.01....$`),
		"it is per node, and another's or out of its reach": regexp.MustCompile(`^.0.1(1.|.1).$`),
		"the slot follows its anchor":                       regexp.MustCompile(`^.0....1$`),
	}
	for i := range 1 << 7 {
		digits := fmt.Sprintf("%07b", i)
		is := func(field int) bool { return digits[field] == '1' }
		c, reason := claims{is(0), is(1), is(2), is(3), is(4), is(5), is(6)}, ""
		for text, pattern := range reasons {
			if pattern.MatchString(digits) {
				reason = text
			}
		}
		if c.isClaimed() != (reason != "") {
			t.Errorf("%+v: claimed is %t, but the reason is %q", c, c.isClaimed(), reason)
		}
	}
}
