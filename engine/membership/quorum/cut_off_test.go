package quorum_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/quorum"
)

func TestCutOff(t *testing.T) {
	for name, test := range map[string]struct {
		contact quorum.Contact
		want    string
	}{
		"no leader has responded": {quorum.Contact{}, ""},
		"the response is too old": {quorum.Contact{At: now.Add(-time.Minute), Leader: "n1", Through: "n3"}, ""},
		"through another engine": {quorum.Contact{At: now, Leader: "n1", Through: "n3"},
			"n1 leads the cluster and n3 reaches it, but this engine (n2) is cut off from it"},
		"only in one direction": {quorum.Contact{At: now, Leader: "n1"},
			"n1 leads the cluster and responds to this engine (n2), but its updates don't arrive here"},
		"a leader that names nobody": {quorum.Contact{At: now},
			"the cluster has a leader, but this engine is cut off from it"},
	} {
		require.Equal(t, test.want, quorum.CutOff("n2", test.contact, now), name)
	}
}
