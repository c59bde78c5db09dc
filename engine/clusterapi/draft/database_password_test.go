package draft

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// databaseChange is a database as one release declares it.
type databaseChange struct {
	name   string // default: db
	image  string
	env    map[string]string
	volume string // mounted at the image's data folder; empty: none
	secret string // the value of the secret "pw", which is also the file /run/secrets/pw
}

func (c databaseChange) draft(h *history) (*Draft, error) {
	task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: c.image, Env: c.env}
	stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
		Name: cmp.Or(c.name, "db"), Mode: api.ModeReplicated, Replicas: 1, Update: &api.RolloutPolicy{}, Task: task,
	}}}
	d := &Draft{Release: &api.Release{Stack: "app", Spec: stack}}
	if c.volume != "" {
		target := "/var/lib/mysql"
		if strings.Contains(c.image, "postgres") {
			target = "/var/lib/postgresql/data"
		}
		task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: c.volume, Target: target}}
		stack.Volumes = []*api.VolumeSpec{{Name: c.volume, Driver: "local", OnRemove: api.OnRemoveKeep}}
	}
	if c.secret != "" {
		stack.Secrets = []*api.SecretSpec{{Name: "pw", Source: &api.SecretSource{Env: "PW"}}}
		task.Secrets = []*api.FileRef{{Name: "pw", Path: "/run/secrets/pw", Mode: 0o444}}
		d.givenSecrets = []*api.GivenSecret{{Name: "pw", Value: []byte(c.secret)}}
	}
	return h.b.complete(h.t.Context(), d)
}

func TestWarnsOfAPasswordThatTheDatabaseIgnores(t *testing.T) {
	postgres := func(variable, value, secret string) databaseChange {
		env := map[string]string{variable: value, "POSTGRES_USER": "shop"}
		return databaseChange{image: "mirror.example/postgres:17", env: env, volume: "data", secret: secret}
	}
	plain := func(password string) databaseChange { return postgres("POSTGRES_PASSWORD", password, "") }
	inSecret := func(password string) databaseChange {
		return postgres("POSTGRES_PASSWORD", api.SecretPlaceholder("pw", false), password)
	}
	inFile := func(password string) databaseChange {
		return postgres("POSTGRES_PASSWORD_FILE", "/run/secrets/pw", password)
	}
	withVolume := func(c databaseChange, volume string) databaseChange {
		c.volume = volume
		return c
	}
	other := func(image, variable, password string) databaseChange {
		return databaseChange{image: image, env: map[string]string{variable: password}, volume: "data"}
	}
	renamed := plain("two")
	renamed.name = "pg"
	const psql = "`orch exec -it app/db psql -U shop -d postgres`"
	for name, c := range map[string]struct {
		before, after databaseChange
		want          string
	}{
		"a plain value":          {plain("one"), plain("two"), psql},
		"of a renamed service":   {plain("one"), renamed, "POSTGRES_PASSWORD of app/pg changes"},
		"a secret":               {inSecret("one"), inSecret("two"), psql},
		"a file":                 {inFile("one"), inFile("two"), "POSTGRES_PASSWORD_FILE of app/db changes"},
		"moved into a secret":    {plain("one"), inSecret("one"), ""},
		"moved into a file":      {inSecret("one"), inFile("one\n"), ""},
		"set for the first time": {plain(""), plain("one"), ""},
		"on a new volume":        {plain("one"), withVolume(plain("two"), "fresh"), ""},
		"without a volume":       {withVolume(plain("one"), ""), withVolume(plain("two"), ""), ""},
		"of a client":            {other("app", "MYSQL_PASSWORD", "one"), other("app", "MYSQL_PASSWORD", "two"), ""},
		"under the variable's new name": {
			other("mariadb:11", "MYSQL_ROOT_PASSWORD", "one"), other("mariadb:11", "MARIADB_ROOT_PASSWORD", "two"),
			"`orch exec -it app/db mariadb -u root -p`",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			h.commit(c.before.draft(h))
			d, err := c.after.draft(h)
			require.NoError(t, err)
			warnings := strings.Join(d.Warnings, "\n")
			require.Equal(t, c.want != "", strings.Contains(warnings, "locked out"), warnings)
			require.Equal(t, c.want != "", strings.Contains(warnings, "Unless the database already has"), warnings)
			require.Contains(t, warnings, c.want)
		})
	}
}

func TestARollbackOfAPasswordNamesTheWaysOutThatWork(t *testing.T) {
	for _, isSecret := range []bool{false, true} {
		h := newHistory(t)
		for _, password := range []string{"one", "two"} {
			env := map[string]string{"POSTGRES_PASSWORD": password}
			c := databaseChange{image: "postgres", env: env, volume: "data"}
			if isSecret {
				c.env["POSTGRES_PASSWORD"], c.secret = api.SecretPlaceholder("pw", false), password
			}
			h.commit(c.draft(h))
		}
		h.b.RollbackSecrets = AllSecrets
		d, err := h.b.Rollback(t.Context(), "app", 1)
		require.NoError(t, err)
		require.Len(t, d.Lockouts, 1)
		require.Contains(t, d.Lockouts[0], "If the password was changed in the database meanwhile")
		require.Contains(t, d.Lockouts[0], "again with --accept lockout, or change it back")
		require.Equal(t, isSecret, strings.Contains(d.Lockouts[0], "--keep-secrets"))

		h.b.RollbackSecrets = NoSecrets
		d, err = h.b.Rollback(t.Context(), "app", 1)
		require.NoError(t, err)
		require.Equal(t, isSecret, len(d.Lockouts) == 0)
	}
}
