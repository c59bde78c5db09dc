package symptom

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"orch/agent/usage"
	"orch/engine/api"
)

// Each case has the percentages of successive readings, and for each whether the limit is near (n) or reached (R).
func TestLimits(t *testing.T) {
	for name, c := range map[string]struct {
		used []uint64
		want string
	}{
		"a steady 85%":           {[]uint64{85, 85, 85, 85}, "...."},
		"short peaks":            {[]uint64{95, 50, 95, 95, 85, 95}, "......"},
		"a leak":                 {[]uint64{85, 90, 93, 96, 99, 100}, "...nRR"},
		"it hovers around 90%":   {[]uint64{91, 91, 91, 88, 91, 85, 85}, "..nnnnn"},
		"it hovers at its limit": {[]uint64{100, 95, 92, 50, 100, 95}, "RRRRRR"},
		"it ends":                {[]uint64{100, 85, 85, 10, 10}, "RRnn."},
	} {
		var w Limits
		now := time.Unix(1e9, 0)
		got := ""
		for _, used := range c.used {
			var all []usage.Gauge
			if used >= 80 {
				all = []usage.Gauge{{Resource: api.LimitOpenFiles, Used: used * 10, Max: 1000}}
			}
			now = now.Add(LimitSamples * Interval)
			ofTasks, ofHost := w.Next(map[string][]usage.Gauge{"shop/web.1#1": all, usage.Host: all}, now)
			assert.Len(t, ofHost, len(ofTasks), name)
			switch {
			case len(ofTasks) == 0:
				got += "."
			case ofTasks[0].Kind == api.SymptomLimitReached:
				got += "R"
			default:
				got += "n"
			}
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestACPUQuotaIsOnlyEverNear(t *testing.T) {
	var w Limits
	now := time.Unix(1e9, 0)
	full := map[string][]usage.Gauge{"shop/web.1#1": {{Resource: api.LimitCPUQuota, Used: 100, Max: 100}}}
	var kinds []string
	for range 4 {
		now = now.Add(LimitSamples * Interval)
		ofTasks, _ := w.Next(full, now)
		for _, s := range ofTasks {
			kinds = append(kinds, s.Kind)
		}
	}
	assert.Equal(t, []string{api.SymptomLimitNear, api.SymptomLimitNear}, kinds)
}
