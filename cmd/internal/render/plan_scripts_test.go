package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTheLibrarysScriptsAreOneChange(t *testing.T) {
	const library = "s.star:1:1 > @orch//postgres.star:2:2"
	code := []*api.FieldChange{{Path: "content", Old: "a", New: "b"}}
	var out strings.Builder
	PrintChanges(&out, []*api.Change{
		{Action: api.ChangeUpdate, Kind: api.KindService, Name: "db", Fields: []*api.FieldChange{
			{Path: "task.configs[db-scripts/a.sh].digest", Old: "1", New: "2"},
			{Path: "task.configs[own/a.sh].digest", Old: "3", New: "4"},
		}},
		{Action: api.ChangeCreate, Kind: api.KindConfig, Name: "db-scripts/0.sh", Origin: library},
		{Action: api.ChangeUpdate, Kind: api.KindConfig, Name: "db-scripts/a.sh", Origin: library, Fields: code},
		{Action: api.ChangeUpdate, Kind: api.KindConfig, Name: "own/a.sh", Origin: "s.star:3:3"},
	})
	require.Equal(t, `~ service db
    task.configs[own/a.sh].digest: 3 -> 4
~ config db-scripts/*  [`+library+`]
~ config own/a.sh  [s.star:3:3]
`, out.String())
}
