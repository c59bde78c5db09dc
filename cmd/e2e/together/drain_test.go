package together

import "testing"

func TestADrainReturnsToARefusedVolume(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db backup members", "orch volume restore shop &",
		"orch node drain n1 --volumes => (?s)^Moving shop/member-3 .*Moved shop/data",
	})
}
