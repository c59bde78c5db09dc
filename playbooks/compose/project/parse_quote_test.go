package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOpenQuoteIsFoundAlthoughAnotherFollows(t *testing.T) {
	const rest = "    ports:\n      - \"80:80\"\n    user: 'www'\n"
	for line, want := range map[string]string{
		`image: "shop`:         "compose.yml:3:12: a quoted value is never closed",
		`image: 'shop`:         "compose.yml:3:12: a quoted value is never closed",
		`command: ["sh", "-c]`: "compose.yml:3:21: a quoted value is never closed",
		`command: ["sh, "-c"]`: "did not find expected",
		// This quote is closed in the next line, and the bracket is the mistake.
		"command: \"a\n      b\"\n    dns: [": "did not find expected",
	} {
		_, err := parseFile("compose.yml", []byte("services:\n  web:\n    "+line+"\n"+rest))
		require.ErrorContains(t, err, want, line)
	}
}
