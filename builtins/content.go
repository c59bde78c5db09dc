package builtins

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"text/template"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/engine/api"
)

// MaxContent is how large a config or a filled-in template may be, in bytes.
const MaxContent = 1 << 20

var fileFunc = &Func{
	Name:    "file",
	Doc:     "Returns the content of a file, which becomes part of the bundle.",
	Returns: "str",
	Params: []Param{
		{Name: "path", Kind: textKind, Position: true,
			Doc: `Path relative to the playbook file, or "//path" relative to the root.`},
	},
	Example: `file("nginx.conf")`,
	build: func(c *call) (starlark.Value, error) {
		text, _ := c.readFile("path", c.str("path"))
		return starlark.String(text), nil
	},
}

var templateFunc = &Func{
	Name: "template",
	Doc: "Renders a template file and returns the text.\n" +
		"Templates use Go's text/template: {{ .name }} inserts the keyword argument name, and {{ range .list }} ... " +
		"{{ end }} loops over a list. It is an error to use a name that was not passed.",
	Returns: "str",
	Params: []Param{
		{Name: "path", Kind: textKind, Position: true,
			Doc: `Path relative to the playbook file, or "//path" relative to the root.`},
	},
	Rest:    "values for the template",
	Example: `template("telegraf.conf.tmpl", influxdb = influxdb.url(8086))`,
	build: func(c *call) (starlark.Value, error) {
		vars := map[string]any{}
		for _, kw := range c.rest {
			name, _ := starlark.AsString(kw[0])
			vars[name] = c.templateValue(name, kw[1])
		}
		return starlark.String(c.renderTemplate("path", c.str("path"), vars)), nil
	},
}

// readFile returns a file of the bundle, and whether it was read. It reports errors at the argument arg.
func (c *call) readFile(arg, path string) (string, bool) {
	if path == "" || c.bad {
		return "", false
	}
	if c.run.ReadFile == nil {
		c.errorf(arg, "no files are available here")
		return "", false
	}
	b, err := c.run.ReadFile(c.at.Filename(), path)
	if err != nil {
		c.errorf(arg, "%v", err)
		return "", false
	}
	return string(b), true
}

// renderTemplate executes a template file of the bundle. It reports errors at the argument arg.
func (c *call) renderTemplate(arg, path string, vars map[string]any) string {
	text, ok := c.readFile(arg, path)
	if !ok {
		return ""
	}
	t, err := template.New(path).Option("missingkey=error").Parse(text)
	var out limited
	if err == nil {
		err = t.Execute(&out, vars)
	}
	if err != nil {
		c.errorf(arg, "%s", strings.TrimPrefix(err.Error(), "template: "))
		return ""
	}
	return out.String()
}

// limited is a buffer that stops a template whose output exceeds MaxContent.
type limited struct{ strings.Builder }

func (l *limited) Write(p []byte) (int, error) {
	if l.Len()+len(p) > MaxContent {
		return 0, errors.New("the text is larger than 1 MiB")
	}
	return l.Builder.Write(p)
}

// templateValue converts a value to the Go value that templates work with. A list that contains itself overflows
// the stack of the child process that evaluates the playbook, which package eval reports as too deep a nesting.
func (c *call) templateValue(name string, v starlark.Value) any {
	switch v := v.(type) {
	case starlark.NoneType:
		return nil
	case starlark.String:
		return string(v)
	case starlark.Bool:
		return bool(v)
	case starlark.Float:
		return float64(v)
	case starlark.Int:
		if n, ok := v.Int64(); ok {
			return n
		}
	case *starlarkstruct.Struct:
		m := map[string]any{}
		for _, k := range v.AttrNames() {
			x, _ := v.Attr(k)
			m[k] = c.templateValue(name+"."+k, x)
		}
		return m
	case *starlark.Dict:
		m := map[string]any{}
		for k, x := range v.Entries() {
			key, _ := starlark.AsString(k)
			m[key] = c.templateValue(fmt.Sprintf("%s[%s]", name, k), x)
		}
		return m
	case *Value:
		if v.kind == "secret" {
			return v.String()
		}
	case *starlark.List, starlark.Tuple:
		all := []any{}
		for x := range starlark.Elements(v.(starlark.Iterable)) {
			all = append(all, c.templateValue(name, x))
		}
		return all
	}
	c.errorf(name, "%s can't be used in a template: it is %s", name, show(v))
	return nil
}

var onChangeParam = Param{
	Name: "on_change", Kind: choice("restart", api.OnChangeFile, "SIGHUP", "SIGUSR1", "SIGUSR2"), Default: `"restart"`,
	Doc: "How services receive new content. restart: their tasks are replaced. file: the file is updated in running " +
		"tasks. A signal name: the file is updated, and then the signal is sent. Tasks reload in batches, using the " +
		"parallelism and monitor of their update; if one fails, all get the old content back. Tasks that use a " +
		"secret's .value are always replaced.",
}

// fileRef returns the file in which tasks find a secret or a config.
func (c *call) fileRef(name, path string) *api.FileRef {
	ref := &api.FileRef{Name: name, Path: path, Mode: uint32(c.int("mode"))}
	if how := c.str("on_change"); how != "restart" {
		ref.OnChange = how
	}
	return ref
}

// content is the spec of a secret or config, and the file that tasks find it in. That of a folder has no spec.
type content struct {
	spec  any // *api.SecretSpec | *api.ConfigSpec
	ref   *api.FileRef
	files []*Value // of a folder, each a config
	// hasDefaultMode is set for a file of a folder for which the playbook gives no mode.
	hasDefaultMode bool
}

// configFiles returns the configs of a folder, or the config itself.
func configFiles(v *Value) []*Value {
	if v.isFolder() {
		return v.spec.(*content).files
	}
	return []*Value{v}
}

// secret returns the specification of a secret.
func (v *Value) secret() *api.SecretSpec { return v.spec.(*content).spec.(*api.SecretSpec) }

// isFolder reports whether a config comes from config(dir = ...).
func (v *Value) isFolder() bool { return v.spec.(*content).spec == nil }

// config returns the specification of a config that isn't a folder.
func (v *Value) config() *api.ConfigSpec { return v.spec.(*content).spec.(*api.ConfigSpec) }

var configFunc = &Func{
	Name: "config",
	Doc: "A file or folder that is provided to tasks, such as a program's configuration.\n" +
		"Changing its content rolls out the services that use it, and a rollback restores the old content.",
	Returns: "config",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true, Doc: "Name within the stack."},
		{Name: "content", Kind: bytesKind, Default: "None", PerTask: true, Secrets: true,
			Doc: "The content, as a string."},
		{Name: "file", Kind: textKind, Default: "None", Doc: "File to read the content from, as with file()."},
		{Name: "dir", Kind: textKind, Default: "None",
			Doc: "Folder to read. Tasks get all of its files under path."},
		{Name: "template", Kind: textKind, Default: "None",
			Doc: "Template file to render, as with template()."},
		{Name: "vars", Kind: anyKind, Default: "None", Doc: "Dict of values for the template."},
		{Name: "path", Kind: targetKind, Default: "None",
			Doc: "Path of the file or folder in the task; None means /NAME."},
		{Name: "mode", Kind: intKind(0, 0o777), Default: "0o444", Doc: "Permissions of each file."},
		onChangeParam,
		{Name: "writable", Kind: boolKind, Default: "False",
			Doc: "Let each replica change its own copy. In a service's container, the changes outlast the task, " +
				"and tie the replica to its node. The default mode is then 0o644."},
		{Name: "whole", Kind: boolKind, Default: "False",
			Doc: "Mount dir as one read-only folder, which hides what the image has at path. Otherwise its files " +
				"are added to the image's."},
		{Name: "modes", Kind: dict(permissionsKind), Default: "{}",
			Doc: "Permissions that differ from mode, by path in dir. Subfolders only get theirs in a volume."},
		{Name: "links", Kind: dict(textKind), Default: "{}",
			Doc: "Targets of symbolic links, by path in dir. For a whole folder or the files of a volume."},
		{Name: "folders", Kind: list(textKind), Default: "[]",
			Doc: "Subfolders of dir that exist even without files. For a whole folder or the files of a volume."},
		{Name: "private", Kind: boolKind, Default: "None",
			Doc: "None lets only those who may deploy the stack read the content. False lets every operator read it, " +
				"and True also keeps it out of plans on a terminal. A file with one of the stack's secrets in it " +
				"counts as True. Changing this restarts no task."},
	},
	Example: `config(
    "app.conf",
    template = "app.conf.tmpl",
    vars = {"db": db.url(5432, scheme = "postgres")},
    path = "/etc/app.conf",
)`,
	build: func(c *call) (starlark.Value, error) {
		name := c.objectName()
		if c.countGiven("content", "file", "dir", "template") != 1 && !c.bad {
			c.errorf("", "give exactly one of content, file, dir and template")
		}
		if c.bool("writable") && c.str("on_change") != "restart" {
			c.errorf("writable", "a writable config can't be updated in running tasks: leave on_change out")
		}
		c.checkFolderArguments()
		vars := c.templateVars()
		if c.has("dir") {
			return c.configFolder(name), nil
		}
		text := c.str("content")
		if c.has("file") {
			text, _ = c.readFile("file", c.str("file"))
		}
		if c.has("template") {
			text = c.renderTemplate("template", c.str("template"), vars)
		}
		one := c.config(name, c.filePath("/"+name), text)
		attrs := fileAttrs(one.ref)
		attrs["content"] = starlark.String(text)
		return c.newValue("config", name, one, attrs), nil
	},
}

// countGiven returns how many of the parameters were given.
func (c *call) countGiven(params ...string) int {
	n := 0
	for _, p := range params {
		if c.has(p) {
			n++
		}
	}
	return n
}

// templateVars returns the argument vars of config() as the data of a template.
func (c *call) templateVars() map[string]any {
	if !c.has("vars") {
		return map[string]any{}
	}
	vars, isDict := get[starlark.Value](c, "vars").(*starlark.Dict)
	if !isDict {
		c.errorf("vars", "vars must be a dict")
		return map[string]any{}
	}
	if !c.has("template") {
		c.errorf("vars", "vars are for a template: add template = FILE")
		return map[string]any{}
	}
	return c.templateValue("vars", vars).(map[string]any)
}

// config returns a config with a text, which tasks find in a file.
func (c *call) config(name, file, text string) *content {
	about := ""
	if c.has("dir") {
		about = name + ": "
	}
	if unknown := api.UnknownPlaceholder(text); unknown != "" && !c.bad {
		c.errorf("", "%sthe text has the unknown placeholder %s; `orch doc task` lists those that exist",
			about, unknown)
	}
	if len(text) > MaxContent {
		c.errorf("", "%sa config is limited to 1 MiB; this one has %d bytes", about, len(text))
	}
	sum := sha256.Sum256([]byte(text))
	s := &api.ConfigSpec{Name: name, Content: []byte(text), Digest: hex.EncodeToString(sum[:]), Origin: c.origin()}
	if c.has("private") {
		isPrivate := c.bool("private")
		s.Private = &isPrivate
	}
	ref := c.fileRef(name, file)
	ref.Digest, ref.Writable = s.Digest, c.bool("writable")
	if ref.Writable && !c.has("mode") {
		ref.Mode = 0o644
	}
	return &content{spec: s, ref: ref}
}

// fileAttrs returns the attributes of a secret or config that its arguments may leave open.
func fileAttrs(ref *api.FileRef) starlark.StringDict {
	return starlark.StringDict{"path": starlark.String(ref.Path)}
}

func (c *call) filePath(otherwise string) string {
	return cmp.Or(c.str("path"), otherwise)
}
