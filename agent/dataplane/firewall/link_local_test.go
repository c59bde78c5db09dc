package firewall

import (
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/stretchr/testify/require"
)

// This test only reads the rules back from the kernel. It must never send anything to a link-local address.
func TestRulesForLinkLocal(t *testing.T) {
	host := newPlace(t)
	f := newFirewall(t)
	after := func(change func()) (there map[string]elements) {
		host.must(t, func() (err error) {
			change()
			there, err = read(f.Table)
			return err
		})
		return there
	}
	task := elements{key(address("10.8.0.9")): true}
	both := map[string]elements{blockedBridges: {key(name("br7")): true}, blockedTasks: task}

	host.must(t, func() error { return f.BlockStartingTask("10.8.0.9") })
	require.Equal(t, map[string]elements{blockedTasks: task}, after(func() {
		f.Internal(nil)
		f.BlockLinkLocal(nil, nil)
	}), "by a table that doesn't have the task yet")
	require.Equal(t, both, after(func() {
		f.BlockLinkLocal([]uint32{7}, map[string]bool{"10.8.0.9": true, "10.8.0.10": false})
	}))

	var rules []*nftables.Rule
	host.must(t, func() (err error) {
		table := &nftables.Table{Family: nftables.TableFamilyINet, Name: f.Table}
		rules, err = new(nftables.Conn).GetRules(table, &nftables.Chain{Name: "link-local"})
		return err
	})
	require.Len(t, rules, 3)
	for i, set := range []string{blockedBridges, blockedTasks} {
		steps := rules[i+1].Exprs
		require.EqualValues(t, destinationAddressOffset, steps[2].(*expr.Payload).Offset)
		require.Equal(t, []byte{169, 254}, steps[3].(*expr.Cmp).Data)
		require.Equal(t, set, steps[5].(*expr.Lookup).SetName)
		require.Equal(t, expr.VerdictDrop, steps[6].(*expr.Verdict).Kind)
	}

	f = newFirewall(t)
	require.Equal(t, both, after(func() { f.Internal(nil) }), "by the next agent process")
	require.Empty(t, after(func() { f.BlockLinkLocal(nil, map[string]bool{"10.8.0.9": false}) }), "with the grant")
}
