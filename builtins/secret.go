package builtins

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

const (
	secretOutside   = "use from_env, from_file or from_command, or `orch secret create` and external = True"
	secretElsewhere = "a playbook must not contain a secret's value; " + secretOutside
	secretWords     = " A word may be a secret, or contain its .value."
)

// rotateKind reads a bool, or a sentence as string.
var rotateKind = Kind{Name: "bool or string", Stub: "bool | str", read: func(v starlark.Value) (any, error) {
	if b, ok := v.(starlark.Bool); ok {
		return bool(b), nil
	}
	if s, ok := v.(starlark.String); ok && len(strings.Fields(string(s))) > 1 { // "False" or "30d" is a mistake
		return textKind.read(v)
	}
	return nil, wrong("True, False or a sentence that says what to do instead of rotating", v)
}}

var secretFunc = &Func{
	Name: "secret",
	Doc: "A secret, which tasks receive as an in-memory file, in their environment or in a command.\n" +
		"Attributes: .name, .path (the file's path, for services that list it in secrets), .value and .url_value.\n" +
		"env, commands, health.cmd() and configs may contain .value, also those of sidecars. It is filled in when a " +
		`task is assigned to a node; env = {"PASSWORD": password} and command = ["app", password] are short for it. ` +
		".url_value is the same, percent-encoded for a URL. Trailing newlines are removed from the value.\n" +
		"The value never appears in a plan, a log or the playbook. However, `docker inspect` shows a container's " +
		"environment and command, `ps` shows commands to every user of the node, and programs may log both. So " +
		"prefer the file if the program can read one.",
	Returns: "secret",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true,
			Doc: "Name within the stack. For an external secret, its name in the cluster."},
		{Name: "generate", Kind: intKind(8, maxGenerated), Default: "None",
			Doc: "Generate a random value with this many letters and digits. It is generated only once, so changing " +
				"the number keeps the value. `orch secret rotate` creates a new one."},
		{Name: "external", Kind: boolKind, Default: "False",
			Doc: "Use a secret that was created with `orch secret create`: the stack's own value, STACK/NAME, or " +
				"else the cluster's."},
		{Name: "from_env", Kind: textKind, Default: "None",
			Doc: "`orch deploy` reads the value from this environment variable. A new value is rolled out like any " +
				"other change. If the variable isn't set, the secret keeps its value."},
		{Name: "from_file", Kind: textKind, Default: "None",
			Doc: "`orch deploy` reads the value from this file, relative to the playbook's folder. The file isn't " +
				"part of the bundle."},
		{Name: "from_command", Kind: list(textKind), Default: "[]",
			Doc: "`orch deploy` runs this command in the playbook's folder and uses its output: [\"sops\", \"-d\", " +
				`"--extract", '["db"]', "secrets.yaml"].`},
		{Name: "encrypted", Kind: textKind, Default: "None",
			Doc: "A file in the bundle, encrypted with age or SOPS for the key that `orch secret recipient STACK` " +
				"prints. The engines decrypt it, so you need no key to deploy."},
		{Name: "key", Kind: textKind, Default: "None",
			Doc: `Key of the value in a SOPS file (YAML, JSON or dotenv), such as "db.password".`},
		{Name: "path", Kind: targetKind, Default: "None", Doc: "Path in the task; None means /run/secrets/NAME."},
		{Name: "mode", Kind: intKind(0, 0o777), Default: "0o444",
			Doc: "Permissions of the file. By default every user in the task can read it, but no other user of the " +
				"host. With 0o400, only the user that the task starts as can."},
		onChangeParam,
		{Name: "rotate", Kind: rotateKind, Default: "True",
			Doc: "With False, orch refuses every change of the value, for example because a database stores it. A " +
				"sentence does the same, and the refusal prints it: say what to do instead."},
	},
	Elsewhere: map[string]string{
		"value":       secretElsewhere,
		"content":     secretElsewhere,
		"environment": "use from_env",
		"file":        "use from_file",
	},
	Example: `password = secret("db-password", generate = 32)
web = service("web", image = "app:2", env = {"DATABASE_URL": "postgres://app:%s@db/app" % password.url_value})`,
	build: func(c *call) (starlark.Value, error) {
		s := &api.SecretSpec{
			Name: c.objectName(), Generate: int32(c.int("generate")), External: c.bool("external"), Origin: c.origin(),
		}
		// A sentence in rotate reads as False, so it forbids rotation, too.
		s.FixedAdvice = get[string](c, "rotate")
		s.Fixed = !get[bool](c, "rotate")
		if !c.bad && c.countSecretSources() != 1 {
			c.errorf("", "where does the value come from? Use one of generate, external, encrypted, from_env, "+
				"from_file and from_command")
		}
		source := &api.SecretSource{
			Env: c.str("from_env"), File: c.str("from_file"), Command: c.strings("from_command"),
		}
		if source.Env != "" || source.File != "" || len(source.Command) > 0 {
			s.Source = source
		}
		if s.Source != nil && strings.HasPrefix(c.at.Filename(), "@") {
			c.errorf("", "a package can't read your environment or files, nor run commands: declare it in the playbook")
		}
		if c.str("encrypted") != "" {
			s.Source = &api.SecretSource{Encrypted: c.encryptedFile()}
		} else if c.str("key") != "" {
			c.errorf("key", "key names a value in a SOPS file: add encrypted = FILE")
		}
		ref := c.fileRef(s.Name, c.filePath("/run/secrets/"+s.Name))
		ref.DefaultMode = !c.has("mode")
		attrs := fileAttrs(ref)
		attrs["value"] = starlark.String(api.SecretPlaceholder(s.Name, false))
		attrs["url_value"] = starlark.String(api.SecretPlaceholder(s.Name, true))
		return c.newValue("secret", s.Name, &content{spec: s, ref: ref}, attrs), nil
	},
}

// countSecretSources returns how many arguments of secret() say where its value comes from.
func (c *call) countSecretSources() int {
	n := c.countGiven("generate", "from_env", "from_file", "encrypted")
	if c.bool("external") {
		n++
	}
	if len(c.strings("from_command")) > 0 {
		n++
	}
	return n
}

// sopsValuePrefix starts each value that SOPS has encrypted.
const sopsValuePrefix = "ENC[AES256_GCM,"

// encryptedFile adds the file with a secret's value to the bundle.
func (c *call) encryptedFile() *api.EncryptedFile {
	f := &api.EncryptedFile{Path: c.str("encrypted"), Key: c.str("key")}
	text, ok := c.readFile("encrypted", f.Path)
	f.Digest = fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
	if !ok {
		return f
	}
	age := strings.HasPrefix(text, "age-encryption.org/") ||
		strings.HasPrefix(strings.TrimSpace(text), "-----BEGIN AGE ENCRYPTED FILE-----")
	switch {
	case age && f.Key != "":
		c.errorf("key", "%s is an age file, which has one value: leave key out", f.Path)
	case !age && !strings.Contains(text, sopsValuePrefix): // the bundle would carry the plain text to the cluster
		c.errorf("encrypted", "%s is not encrypted with age or SOPS; `orch secret recipient --help` shows how", f.Path)
	case !age && f.Key == "":
		c.errorf("encrypted", `%s is a SOPS file: name a value in it, as in key = "db.password"`, f.Path)
	}
	return f
}
