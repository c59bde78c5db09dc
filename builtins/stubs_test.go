package builtins

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStubOfResultHasAllAttributes(t *testing.T) {
	for _, name := range Attributes("result") {
		require.Contains(t, stubTail, "    "+name+": ")
	}
}
