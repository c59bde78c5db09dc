package dataplane

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each case has a character for each ping: "." was answered, and "x" wasn't.
func TestHeavyLoss(t *testing.T) {
	for pings, want := range map[string]bool{
		"..x..xx...x...x.":                    true,
		"xxxxxxxx........":                    false, // they have waited for a handshake
		"........xxxxxxxx":                    false, // they are late, or too large
		"xxxxxxxxxxxxxxxx":                    false,
		"..x...x.........":                    false,
		".xxxx" + strings.Repeat(".", 95):     false,
		strings.Repeat("....x", 20) + ".....": true,
	} {
		var answered echoes
		for _, c := range pings {
			answered = append(answered, c == '.')
		}
		assert.Equal(t, want, answered.loss().isHeavy(), pings)
	}
}
