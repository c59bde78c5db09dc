package task_test

import (
	"strings"
	"testing"

	"orch/agent/task"
	"orch/engine/api"
)

func TestConceal(t *testing.T) {
	c := task.NewConcealer(nil, &api.Assignment{
		SecretValues: map[string]string{
			"a": "p@ss\n", "b": `p@ss"word`, "empty": "", "short": "hin", "name": "name", "long": "0123456789",
		},
		Files: []*api.TaskFile{
			{Name: "key", Secret: true, Content: []byte("{\r\n  first\r\n  two\t words\r\n}")},
			{Name: "binary", Secret: true, Content: []byte("ab\xffcd")},
			{Name: "config", Content: []byte("nothing")},
		},
		Spec:      &api.TaskSpec{Env: map[string]string{"URL": "redis://:p%40ss@db", "OLD": "db://unsent"}},
		SecretEnv: []string{"OLD", "URL"},
	})
	checkConcealed(t, c, map[string]string{
		"nothing {}":           "nothing {}",
		"bad p@ss, p@ss":       "bad <a>, <a>",
		"redis://:p%40ss@db":   "redis://:<a:url>@db",
		`p@ss"word`:            "<b>",
		`exec: "p@ss\"word":`:  `exec: "<b>":`,
		"unknown option first": "unknown option <key>",
		"no two words":         "no <key>",
		"ab\xffcd, ab?cd":      "<binary>, <binary>",
		"no db://unsent":       "no <OLD>",
		"my name":              "my <name>",
		"no 01234…; exit 1":    "no <long>…; exit 1",
		"…56789 is bad":        "…<long> is bad",
		"…2345…":               "…<long>…",
		"012… 01234 56789":     "012… 01234 56789",
	})
}

func TestConcealFindsSecretsInOtherForms(t *testing.T) {
	yes, no := true, false
	c := task.NewConcealer(&api.Assignment{
		SecretValues: map[string]string{
			"url":  "postgres://app:hunter%402@db/shop?sslmode=require",
			"hook": "https://chat.test/services/Zx81kQ0pLm?sig=Ab12Cd34Ef",
			"odd":  "grüß&gott/😀 it's",
			"json": `{"user": "app", "password": "swordfish"}`,
		},
		Files: []*api.TaskFile{
			{Name: "env", Path: "/.env", Content: []byte("DB_PASS=tiger\r\nPORT=5432\nDEAL='open sesame' # ours\n")},
			{Name: "ini", Path: "/app.ini", Content: []byte("[db]\nhost = database\npassword = letmein\n")},
			{Name: "marked", Private: &yes, Content: []byte("door: mellon-friend\n")},
			{Name: "public.env", Private: &no, Content: []byte("TOKEN=published\n")},
		},
		Volumes: []*api.VolumeSpec{{Files: []*api.FileRef{
			{Name: "conf/secrets.yaml", Path: "secrets.yaml", Content: []byte("wifi: correct-horse\n")},
		}}},
	})
	checkConcealed(t, c, map[string]string{
		"postgresql://app:hunter%402@db/shop":             "postgresql://app:<url:url>@db/shop",
		"user=app password=hunter@2 sslmode=require":      "user=app password=<url> sslmode=require",
		"url: /services/Zx81kQ0pLm?a=1&sig=Ab12Cd34Ef":    "url: /services/<hook>?a=1&sig=<hook>",
		`Python "gr\u00fc\u00df&gott/\ud83d\ude00 it's"`:  `Python "<odd>"`,
		`Go "grüß\u0026gott/😀 it's"`:                      `Go "<odd>"`,
		`PHP "gr\u00fc\u00df&gott\/\ud83d\ude00 it's"`:    `PHP "<odd>"`,
		`gr\u00FC\u00DF\u0026gott/\uD83D\uDE00 it\u0027s`: `<odd>`,
		`twice \"grüß\\u0026gott/😀 it's\"`:                `twice \"<odd>\"`,
		`b'gr\xc3\xbc\xc3\x9f&gott/😀 it\'s'`:              `b'<odd>'`,
		"?p=gr%c3%bc%c3%9f%26gott/😀+it's":                 "?p=<odd>",
		"gr&uuml;ß&amp;gott/😀 it&#39;s":                   "<odd>",
		`cut gr\u00fc\u00df\u00…`:                         `cut <odd>\u00…`,
		`…026gott\/😀 it's`:                                `…026<odd>`,
		"app can't use swordfish":                         "app can't use <json>",
		"tiger on 5432, open sesame":                      "<env> on 5432, <env>",
		"letmein on database":                             "<ini> on database",
		"mellon-friend, published":                        "<marked>, published",
		"no correct-horse":                                "no <conf/secrets.yaml>",
	})
}

func TestConcealsCredentialsInPlainVariables(t *testing.T) {
	for _, value := range []string{
		"Server=db;User Id=sa;Password=tiger;", "app:tiger@tcp(db:3306)/x", "host=db user=a password=tiger",
		"jdbc:postgresql://db/x?user=a&password=tiger", "-Ddb.password=tiger",
	} {
		env := map[string]string{"DSN": value, "MODE": "production"}
		c := task.NewConcealer(&api.Assignment{Spec: &api.TaskSpec{Env: env}})
		checkConcealed(t, c, map[string]string{
			value:        strings.ReplaceAll(value, "tiger", "<DSN>"),
			"production": "production",
		})
	}
}

func TestConcealsCredentialsInCommands(t *testing.T) {
	for _, command := range [][]string{
		{"app", "--password=tiger"},
		{"app", "--db-password", "tiger", "--verbose"},
		{"app", "-token", "tiger"},
		{"app", "postgres://app:tiger@db/shop"},
		{"redis-server", "--requirepass", "tiger"},
		{"redis-cli", "-a", "tiger", "ping"},
		{"mysqladmin", "ping", "-ptiger"},
		{"sh", "-c", "redis-server --masterauth 'tiger' --port 6379"},
		{"sh", "-c", "app --password tiger; echo done"},
		{"sh", "-c", "PGPASSWORD=tiger psql"},
	} {
		line := strings.Join(command, " ")
		for _, spec := range []*api.TaskSpec{
			{Entrypoint: command[:2], Command: command[2:]},
			{Health: &api.HealthCheck{Command: command}},
		} {
			checkConcealed(t, task.NewConcealer(&api.Assignment{Spec: spec}), map[string]string{
				line:              strings.ReplaceAll(line, "tiger", "<command>"),
				"tiger was wrong": "<command> was wrong",
			})
		}
	}
}

func TestConcealsPlainPasswordsButNoOrdinaryWords(t *testing.T) {
	c := task.NewConcealer(&api.Assignment{
		Stack:        "shop",
		SecretValues: map[string]string{"declared": "Zx81kQ0pLm"},
		Spec: &api.TaskSpec{
			Command: []string{
				"app", "--password=it's a;b", "--api-key", "open sesame", "--token", "Zx81kQ0pLm", "--no-password",
				"migrate", "--ask-pass", "again", "--password", "--verbose", "--password-file", "login.txt",
			},
			Env: map[string]string{
				"DB_PASSWORD": "two words; #2", "MQ_PASS": "lion", "POSTGRES_PASSWORD": "postgres", "APP_PW": "shop",
				"ADMIN_USER": "alice", "ADMIN_PASSWORD": "alice", "JWT_SECRET": "secret",
				"ALLOW_EMPTY_PASSWORD": "true", "SORT_KEY": "created", "PWD": "/srv/App",
			},
		},
		Files: []*api.TaskFile{{Name: "ini", Content: []byte("password = admin\n")}},
	})
	checkConcealed(t, c, map[string]string{
		"it's a;b, open sesame, Zx81kQ0pLm":    "<command>, <command>, <declared>",
		"bad two words; #2":                    "bad <DB_PASSWORD>",
		`a million, lion, \nlion, %3Alion`:     `a million, <MQ_PASS>, \n<MQ_PASS>, %3A<MQ_PASS>`,
		"postgres://postgres:postgres@db/shop": "postgres://postgres:<POSTGRES_PASSWORD>@db/shop",
		"user=alice password=alice":            "user=alice password=<ADMIN_PASSWORD>",
		`{\"password\": \"admin\"}`:            `{\"password\": \"<ini>\"}`,
	})
	for _, text := range []string{
		`password authentication failed for user "postgres"`, "/var/lib/postgresql", "the admin of shop has no secret",
		"migrate again --verbose login.txt", "true, created in /srv/App",
	} {
		checkConcealed(t, c, map[string]string{text: text})
	}
	if result := "admin, lion, open sesame"; c.ConcealSecrets(result) != result {
		t.Errorf("a strategy reads %q", c.ConcealSecrets(result))
	}
}

func TestConcealsItemsAndDirectives(t *testing.T) {
	for _, content := range []string{
		`{"accepted":["other","open|sesame"]}`,
		"[\n  \"open|sesame\",\n  \"other\"\n]\n",
		"accepted:\n  - open|sesame # ours\n",
		"- accepted: open|sesame\n",
		"accepted: [other, open|sesame]\n",
		"accepted: [\n  open|sesame,\n]\n",
		"door: {accepted: open|sesame}\n",
		"[accepted]\naccepted open|sesame;\n",
		"define('accepted', 'open|sesame');\n",
	} {
		t.Run(content, func(t *testing.T) {
			c := task.NewConcealer(&api.Assignment{SecretValues: map[string]string{"door": content}})
			checkConcealed(t, c, map[string]string{"open|sesame isn't accepted": "<door> isn't accepted"})
		})
	}
}

// checkConcealed checks what becomes of each text, also if it is concealed twice. <NAME> stands for a placeholder.
func checkConcealed(t *testing.T, c task.Concealer, cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		want = strings.NewReplacer("<", "${orch:secret:", ">", "}").Replace(want)
		if got := c.Conceal(text); got != want || c.Conceal(got) != want {
			t.Errorf("%q: got %q and then %q, want %q", text, got, c.Conceal(got), want)
		}
	}
}
