package lazyregexp

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyATestCompilesAtOnce(t *testing.T) {
	require.Panics(t, func() { New("(") })

	isTest = false
	defer func() { isTest = true }()
	invalid := New("(")
	require.Panics(t, func() { invalid.MatchString("") })
	require.Equal(t, "b", New("b+").FindString("abc"))
}
