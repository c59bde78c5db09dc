package builtins

import (
	"fmt"
	"maps"

	sjson "go.starlark.net/lib/json"
	"go.starlark.net/starlark"

	"orch/builtins/formats"
	"orch/internal/textfile"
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
		"The first line names the columns. If it has semicolons or tabs and no commas, those are the separator. "+
		"All values are strings.",
		`hosts = [row["host"] for row in csv(file("hosts.csv"))]`,
		func(text []byte) (any, error) { return formats.CSV(text) }),
	decoder("env_file", "dict", "Decodes the NAME=VALUE lines of a .env file into a dict for env.\n"+
		"Lines may start with export and end with a # comment. A value may be in single quotes, or in double quotes "+
		"with \\n, \\t, \\\" and \\\\. Variables such as ${HOME} are not expanded.",
		`service("web", image = "nginx", env = env_file(file("web.env")))`,
		func(text []byte) (any, error) { return formats.Env(text) }),
}

// jsonModule returns Starlark's json module, whose decode also accepts a byte order mark and UTF-16.
func jsonModule() starlark.Value {
	members := maps.Clone(sjson.Module.Members)
	decode := members["decode"].(*starlark.Builtin)
	members["decode"] = starlark.NewBuiltin(decode.Name(), func(
		t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
	) (starlark.Value, error) {
		if len(args) == 0 || args[0].Type() != "string" {
			return decode.CallInternal(t, args, kwargs)
		}
		text, encodingErr := textfile.Unmark([]byte(args[0].(starlark.String)))
		if encodingErr == nil {
			args = append(starlark.Tuple{starlark.String(text)}, args[1:]...)
		}
		// The library reads bytes that aren't UTF-8 as U+FFFD. That is only a warning, because an error would break
		// stored playbooks that never use the damaged value.
		if run, _ := t.Local(runKey).(*Run); run != nil && t.CallStackDepth() > 1 {
			if err := textfile.Check(text); err != nil {
				p := Problem{Pos: t.CallFrame(1).Pos, Message: decode.Name() + ": " + err.Error(), Stack: t.CallStack()}
				run.Warnings = append(run.Warnings, p)
			}
		}
		v, err := decode.CallInternal(t, args, kwargs)
		if err != nil && encodingErr != nil {
			return nil, fmt.Errorf("%s: %w", decode.Name(), encodingErr)
		}
		return v, err
	})
	return NewModule("json", members)
}

// decoder returns the table of a function that decodes a text. An error ends the
// run, as the playbook can't use a part of the value.
func decoder(name, returns, doc, example string, decode func([]byte) (any, error)) *Func {
	return &Func{
		Name: name, Doc: doc, Returns: returns, Example: example,
		Params: []Param{{Name: "text", Kind: bytesKind, Position: true, Secrets: true,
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
