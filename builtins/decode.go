package builtins

import (
	"go.starlark.net/starlark"

	"orch/builtins/formats"
)

const sortedDoc = " Dict keys are sorted alphabetically."

// decodeFuncs decode the text of a file.
var decodeFuncs = []*Func{
	decoder("yaml", "value", "Decodes a single YAML document.\n"+
		"Keys and dates are strings; duplicate keys are errors."+sortedDoc,
		`limits = yaml(file("limits.yaml"))`, formats.YAML),
	decoder("toml", "dict", "Decodes a TOML document.\n"+
		"Dates and times are strings."+sortedDoc,
		`settings = toml(file("settings.toml"))`,
		func(text []byte) (any, error) { return formats.TOML(text) }),
	decoder("csv", "list", "Decodes comma-separated values into a list of dicts.\n"+
		"The first line names the columns. All values are strings.",
		`hosts = [row["host"] for row in csv(file("hosts.csv"))]`,
		func(text []byte) (any, error) { return formats.CSV(text) }),
	decoder("env_file", "dict", "Decodes the NAME=VALUE lines of a .env file into a dict for env.\n"+
		"Lines may start with export and end with a # comment. A value may be in single quotes, or in double quotes "+
		"with \\n, \\t, \\\" and \\\\. Variables such as ${HOME} are not expanded.",
		`service("web", image = "nginx", env = env_file(file("web.env")))`,
		func(text []byte) (any, error) { return formats.Env(text) }),
}

// decoder returns the table of a function that decodes a text. An error ends the
// run, as the playbook can't use a part of the value.
func decoder(name, returns, doc, example string, decode func([]byte) (any, error)) *Func {
	return &Func{
		Name: name, Doc: doc, Returns: returns, Example: example,
		Params: []Param{{Name: "text", Kind: textKind, Position: true, Secrets: true,
			Doc: "Text to decode, such as file(PATH)."}},
		build: func(c *call) (starlark.Value, error) {
			if c.bad {
				return nil, ErrReported
			}
			x, err := decode([]byte(c.str("text")))
			var v starlark.Value
			if err == nil {
				v, err = FromGo(x)
			}
			if err != nil {
				c.errorf("text", "%v", err)
				return nil, ErrReported
			}
			return v, nil
		},
	}
}
