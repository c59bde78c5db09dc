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
	c := task.NewConcealer(&api.Assignment{
		SecretValues: map[string]string{
			"url":  "postgres://app:hunter%402@db/shop?sslmode=require",
			"hook": "https://chat.test/services/Zx81kQ0pLm?sig=Ab12Cd34Ef",
			"odd":  "grüß&gott/😀 it's",
			"json": `{"user": "app", "password": "swordfish"}`,
		},
		Files: []*api.TaskFile{
			{Name: "env", Secret: true, Content: []byte("DB_PASS=letmein\r\nPORT=5432\nDEAL='open sesame' # ours\n")},
			{Name: "config", Content: []byte("door: mellon-friend\n")},
		},
	})
	checkConcealed(t, c, map[string]string{
		"postgresql://app:hunter%402@db/shop":             "postgresql://<url>",
		"user=app password=hunter@2 sslmode=require":      "user=app password=<url> <url>",
		"url: /services/Zx81kQ0pLm?a=1&sig=Ab12Cd34Ef":    "url: /<hook>?a=1&<hook>",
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
		"letmein on 5432, open sesame":                    "<env> on 5432, <env>",
		"mellon-friend is no secret":                      "mellon-friend is no secret",
	})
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
		"define('DOOR', 'open|sesame');\n",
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
