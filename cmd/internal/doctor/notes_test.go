package doctor

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks"
)

func TestOnlyChangedScriptsOfTheLibraryAreOld(t *testing.T) {
	const library = "@orch//mariadb.star:77:26"
	script := func(stack, origin string, content []byte) *api.ConfigStatus {
		return &api.ConfigStatus{Stack: stack, Config: &api.ConfigSpec{
			Name: "db-scripts/start.sh", Origin: origin, Content: content,
			Digest: fmt.Sprintf("%x", sha256.Sum256(content)),
		}}
	}
	require.Equal(t, map[string]bool{"old/db": true}, oldScripts([]*api.ConfigStatus{
		script("new", library, playbooks.LibraryFolder("mariadb/scripts")["start.sh"]),
		script("old", library, []byte("exec mariadbd")),
		script("own", "own.star:1:1", []byte("exec mariadbd")),
		script("concealed", library, nil),
	}))
}
