package certs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMissingIntermediateIsFoundByThePreviousChain(t *testing.T) {
	root := issueFor(t, "root", nil)
	first, second := issueFor(t, "first", root), issueFor(t, "second", root)
	pairOf := func(by *issued, others ...*issued) *Pair {
		leaf := issueFor(t, "shop.test", by).certificate
		p := &Pair{Leaf: leaf, Chain: [][]byte{leaf.Raw}}
		for _, other := range others {
			p.Chain = append(p.Chain, other.certificate.Raw)
		}
		return p
	}
	previous := pairOf(first, first)
	require.Nil(t, chainFault(pairOf(second, second), previous))
	require.Nil(t, chainFault(pairOf(root), previous))
	require.Nil(t, chainFault(pairOf(second), pairOf(root)), "nothing shows that an intermediate is needed")
	require.False(t, chainFault(pairOf(first), previous).isUncertain)
	require.True(t, chainFault(pairOf(second), previous).isUncertain)
	require.True(t, chainFault(pairOf(second, first), previous).isUncertain, "it has the wrong one")
}
