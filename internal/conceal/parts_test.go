package conceal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPartsOfASourceAreConcealedWhateverItsFormat(t *testing.T) {
	c := &Concealer{MinWord: 8, Public: "postgres:17"}
	c.AddSource(`postgres://app:p@ss-w0rd@db/shop
requirepass sunshine
# The connection is refused if the check doesn't pass, so it isn't.
door = "open sesame"
<key>Zx81kQ0pLm</key>`, "*")
	for text, want := range map[string]string{
		"password=p@ss-w0rd user=app": "password=* user=app",
		"wrong: sunshine.":            "wrong: *.",
		"open sesame failed":          "* failed",
		"…81kQ0pLm and Zx81kQ0…":      "…* and *…",
		"postgres isn't ready":        "postgres isn't ready",
		"the connection is refused":   "the connection is refused",
		"the check doesn't pass":      "the check doesn't pass",
	} {
		require.Equal(t, want, c.Conceal(text))
	}
}
