package formats

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	yaml := YAML
	toml := func(b []byte) (any, error) { return TOML(b) }
	csv := func(b []byte) (any, error) { return CSV(b) }
	env := func(b []byte) (any, error) { return Env(b) }
	object := func(ending string) func([]byte) (any, error) {
		return func(b []byte) (any, error) {
			fields, err := Fields(ending, b)
			return valuesOf(fields), err
		}
	}
	for _, c := range []struct {
		name   string
		decode func([]byte) (any, error)
		text   string
		want   string // JSON, or a part of the error
	}{
		{"yaml", yaml, "a: 1\nb: [x, 2.5, true, null]\n80: {on: yes}",
			`{"80":{"on":"yes"},"a":1,"b":["x",2.5,true,null]}`},
		{"yaml", yaml, "x: &x {a: 1}\ny: {<<: *x, b: 2}\nz: *x", `{"x":{"a":1},"y":{"a":1,"b":2},"z":{"a":1}}`},
		{"yaml", yaml, "day: 2026-01-02\nmode: 0o17\ntext: |\n  a\n  b\n",
			`{"day":"2026-01-02","mode":15,"text":"a\nb\n"}`},
		{"yaml", yaml, "# nothing\n", `null`},
		{"yaml", yaml, "---\n- a\n", `["a"]`},
		{"yaml", yaml, "a: 1\nb: 2\na: 3\n", `line 3: mapping key "a" already defined at line 1`},
		{"yaml", yaml, "a:\n  b: 1\n  b: 2\n", `line 3: mapping key "b" already defined at line 2`},
		{"yaml", yaml, "a: 1\n---\nb: 2\n", "line 2: a second document"},
		{"yaml", yaml, "a: 1\nb: .inf", "line 2: .inf is not a number"},
		{"yaml", yaml, "a: 18446744073709551615", "line 1: 18446744073709551615 is not a number"},
		{"yaml", yaml, "a: 1\nb: !Ref x", "line 2: the tag !Ref is not supported"},
		{"yaml", yaml, "a: 1\n[1, 2]: x", "line 2: a key must be a string"},
		{"yaml", yaml, "a: &a [*a]", `anchor 'a' value contains itself`},
		{"yaml", yaml, "a: 1\nb: [1, 2\nc: 3\n", "line 2: did not find expected ',' or ']'"},
		{"yaml", yaml, "a: 1\nb: 2\n- c", "line 3: did not find expected key"},
		{"yaml", yaml, "a: b: c", "line 1: mapping values are not allowed"},
		{"yaml", yaml, "a: 1\nb: \"x\n", "line 2: found unexpected end of stream"},
		{"toml", toml, "a = 1\n[b]\nc = [1.5, true]\n[[d]]\ne = 'x'", `{"a":1,"b":{"c":[1.5,true]},"d":[{"e":"x"}]}`},
		{"toml", toml, "a = 2026-01-02\nb = 10:00:00\nc = 2026-01-02T10:00:00Z\nd = 2026-01-02T10:00:00",
			`{"a":"2026-01-02","b":"10:00:00","c":"2026-01-02T10:00:00Z","d":"2026-01-02T10:00:00"}`},
		{"toml", toml, "a = 1\na = 2", "line 2: Key 'a' has already been defined"},
		{"toml", toml, "a = 1\nb =", "line 2: "},
		{"toml", toml, "a = [inf]", "a: +Inf is not a number"},
		{"csv", csv, "\ufeffname,port\nweb,80\n\"a,b\",\n", `[{"name":"web","port":"80"},{"name":"a,b","port":""}]`},
		{"csv", csv, "", `[]`},
		{"csv", csv, "a,b\n1,2\n3\n", "line 3: wrong number of fields"},
		{"csv", csv, "a,a\n1,2\n", `line 1: two columns are named "a"`},
		{"csv", csv, "a\n\"x\" y\n", "line 2: "},
		{"env", env, "# c\r\nA=1 # one\r\nexport B = x=y\r\n\r\nC=#fff\r\nD=\r\nE= # none",
			`{"A":"1","B":"x=y","C":"#fff","D":"","E":""}`},
		{"env", env, `A="a\n\"é\" \é" # x` + "\n" + `B='a\n$x'` + "\nC=${A}",
			`{"A":"a\n\"é\" \\é","B":"a\\n$x","C":"${A}"}`},
		{"env", env, "A=1\nB", "line 2: want NAME=VALUE"},
		{"env", env, "A=1\n1B=2", `line 2: "1B" can't be the name`},
		{"env", env, "A=1\nA=2", "line 2: A is set twice"},
		{"env", env, "A=\"1\nB=\"", "line 1: the quote is not closed"},
		{"env", env, "A='1' 2", "line 1: unexpected text after the closing quote"},
		{"json", object(".json"), "\ufeff{\"a\": [1, {\"b\": 2.5}, []], \"c\": null}",
			`{"a":[1,{"b":2.5},[]],"c":null}`},
		{"json", object(".json"), "{\"a\": 1,\n\"a\": 2}", `line 2: "a" is given twice`},
		{"json", object(".json"), "{\"a\": {\"b\": 1,\n\"b\": 2}}", `line 2: "b" is given twice`},
		{"json", object(".json"), "{\"a\": 1,\n\"b\": }", "line 2: missing value after object key"},
		{"json", object(".json"), "{\"a\": [1,\n", "line 2: unexpected end of JSON input"},
		{"json", object(".json"), "{\"a\":\n\"b", "line 2: the text ends too early"},
		{"json", object(".json"), "{\"a\": " + strings.Repeat("[", 2000), "line 1: values are nested deeper"},
		{"yaml fields", object(".yml"), "# nothing", `{}`},
		{"yaml fields", object(".yaml"), "- a", `not a mapping`},
		{"toml fields", object(".toml"), "a = 1", `{"a":1}`},
		{"yaml", yaml, "a:\n\tb: 1", "line 2: YAML doesn't allow tabs"},
		{"yaml", yaml, "\ta: 1", "line 1: YAML doesn't allow tabs"},
		{"yaml", yaml, "a:\r  b: 1\r\r\tc: 2", "line 4: YAML doesn't allow tabs"},
		{"yaml", yaml, "a: |\n  x\n\ty", "line 3: YAML doesn't allow tabs"},
		{"yaml", yaml, "a:\n-\tx", "line 2: YAML doesn't allow tabs"},
		{"yaml", yaml, "a:\u00a01\nb: 2", "line 1: YAML doesn't read a no-break space"},
		{"yaml", yaml, "```yaml\na: 1\n```", "line 1: ``` is Markdown"},
		{"yaml", yaml, "a: @\nb: |\n  \tx", "cannot start any token"},
		{"yaml", yaml, "a:\t1\nb: |\n  x\n  \ty", `{"a":1,"b":"x\n\ty"}`},
		{"csv", csv, "a;b\n1,5;\"x;y\"\n", `[{"a":"1,5","b":"x;y"}]`},
		{"csv", csv, "\n\"a,b\"\tc\n1\t2\n \n", `[{"a,b":"1","c":"2"}]`},
		{"csv", csv, "a;b,c\n1;2,3\n", `[{"a;b":"1;2","c":"3"}]`},
		{"csv", csv, "a;b\n1\n", `[{"a;b":"1"}]`},
		{"csv", csv, "a;b,c\n1;2\n", "start the file with the line sep=;"},
		{"csv", csv, "sep=;\r\na;b,c\r\n1;2\r\n", `[{"a":"1","b,c":"2"}]`},
		{"csv", csv, "sep=;\na;b\n1\n", "line 3: wrong number of fields: it has 1, separated by ';', but line 2"},
		{"csv", csv, "Hosts,,\na,b,c\n", "line 1: several columns have no name"},
		{"csv", csv, "a,b\r\"x\ny\",2\r", `[{"a":"x\ny","b":"2"}]`},
		// Line endings within strings stay.
		{"csv", csv, "a\n\"x\ry\"\n", `[{"a":"x\ry"}]`},
		{"env", env, "A=\"x\ry\"\nB='\r'", `{"A":"x\ry","B":"\r"}`},
		{"toml", toml, "a = '''x\r\ny'''\r\n", `{"a":"x\r\ny"}`},
		{"unknown fields", object(".ini"), "a = 1", `unknown format ".ini"`},
	} {
		x, err := c.decode([]byte(c.text))
		got := ""
		if err != nil {
			got = err.Error()
		} else if b, err := json.Marshal(x); err == nil {
			got = string(b)
		}
		if err == nil && got != c.want || !strings.Contains(got, c.want) {
			t.Errorf("%s %.60q: got %s, want %s", c.name, c.text, got, c.want)
		}
	}
}

func TestFilesAsSaved(t *testing.T) {
	for text, decode := range map[string]func([]byte) (any, error){
		"# it's\na: é\nb: |\n  x\n  y\n":   YAML,
		"# it's\na = 'é'\nb = '''x y'''\n": func(b []byte) (any, error) { return TOML(b) },
		"a,b\né,\"x\ny\"\n":                func(b []byte) (any, error) { return CSV(b) },
		"# it's\nA=é\nB='x'\nC=it's\nD=\n": func(b []byte) (any, error) { return Env(b) },
		"{\n\"a\": \"é\",\n\"b\": 1}\n":    func(b []byte) (any, error) { return Fields(".json", b) },
	} {
		want, err := decode([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		wide := []byte("\xff\xfe")
		for _, r := range strings.ReplaceAll(text, "\n", "\r\n") {
			wide = append(wide, byte(r), 0)
		}
		for _, saved := range []string{
			"\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r"),
			strings.Replace(text, "\n", "\r", 1), string(wide),
		} {
			if got, err := decode([]byte(saved)); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%q: got %q, %v, want %q", saved, got, err, want)
			}
		}
		for char, want := range map[string]string{"\xe9": "line 2: the byte 0xE9", "\x00": "line 2: there is a NUL"} {
			_, err := decode([]byte(strings.Replace(text, "é", char, 1)))
			if err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%q with %q: %v", text, char, err)
			}
		}
	}
}

func TestFieldsHaveLines(t *testing.T) {
	for ending, text := range map[string]string{
		".yaml": "# c\na: 1\nb:\n  c: 1\n",
		".json": "{\n\"a\": 1,\n\"b\": 1}",
	} {
		fields, err := Fields(ending, []byte(text))
		if err != nil || len(fields) != 2 || fields[0].Line != 2 || fields[1].Line != 3 {
			t.Errorf("%s: got %v, %v", ending, fields, err)
		}
	}
}
