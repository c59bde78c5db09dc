package project_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"orch/internal/testseed"
)

var seeds = flag.Int("seeds", 60, "the number of projects for TestGeneratedProjectsMeanTheSame")

func TestGeneratedProjectsMeanTheSame(t *testing.T) {
	seed := testseed.Rand(t).Uint64()
	for n := range *seeds {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(n))), shell: map[string]string{}, port: 8000}
			archive := g.project()
			dir := filepath.Join(t.TempDir(), "shop")
			if err := txtar.Write(archive, dir); err != nil {
				t.Fatal(err)
			}
			if err := os.Mkdir(filepath.Join(dir, "empty"), 0o755); err != nil {
				t.Fatal(err)
			}
			for _, m := range modes {
				v := compare(t, filepath.Join(dir, "compose.yml"), g.shell, m)
				if v.invalid != nil || v.refused != nil {
					t.Errorf("%s: compose-go says %v, orch says %v", m, v.invalid, v.refused)
				}
				for _, d := range v.silent {
					t.Errorf("%s: %s", m, d)
				}
			}
			if t.Failed() {
				t.Logf("shell: %v\n%s", g.shell, txtar.Format(archive))
			}
		})
	}
}

// generator writes a valid project, in which any part of any value may come from a variable.
type generator struct {
	*rand.Rand
	dotenv    []string
	shell     map[string]string
	files     []txtar.File
	variables int
	port      int

	withVolumes []string // the services so far that list volumes
}

func (g *generator) pick(all ...string) string { return all[g.IntN(len(all))] }

func (g *generator) file(name, text string) {
	g.files = append(g.files, txtar.File{Name: name, Data: []byte(text + "\n")})
}

// assignment returns a line of an env file.
func (g *generator) assignment(name, value string) string {
	forms := []string{`"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "\n", `\n`).Replace(value) + `"`}
	if !strings.ContainsAny(value, `'\`) {
		forms = append(forms, "'"+value+"'")
	}
	if !strings.ContainsAny(value, "\"'$\n\\") && !strings.Contains(value, " #") && strings.TrimSpace(value) == value {
		forms = append(forms, value, value)
	}
	comment := ""
	if value != "" {
		comment = g.pick("", "", " # a comment")
	}
	return g.pick("", "", "export ") + name + g.pick("=", "=", ": ") + g.pick(forms...) + comment
}

// variable returns an expression that has the value. It has the same value without the shell's variables.
func (g *generator) variable(value string) string {
	g.variables++
	name := fmt.Sprintf(g.pick("V%d", "V%d", "v_%d", "V%d_TOKEN"), g.variables)
	set := func(value string) { g.dotenv = append(g.dotenv, g.assignment(name, value)) }
	form := g.IntN(11)
	if strings.ContainsAny(value, "${}\n") { // not in a default
		form %= 4
	}
	switch form {
	case 0:
		set(value)
		return "${" + name + "}"
	case 1:
		set(value)
		return "${" + name + g.pick("-other", "?unset") + "}"
	case 2: // it refers to another variable
		g.dotenv = append(g.dotenv, g.assignment("BASE_"+name, value), name+"=${BASE_"+name+"}")
		return "${" + name + "}"
	case 3:
		if set(value); value == "" {
			return "${" + name + "}"
		}
		return "${" + name + g.pick(":-other", ":?unset") + "}"
	case 4, 5:
		return "${" + name + g.pick(":-", "-") + value + "}"
	case 6:
		set("")
		return "${" + name + ":-" + value + "}"
	case 7:
		set("")
		return "${" + name + g.pick("-other}", ":+other}") + value
	case 8:
		set("on")
		return "${" + name + g.pick(":+", "+") + value + "}"
	case 9:
		return "${" + name + g.pick(":+other}", "+other}", ":-}") + value
	}
	return "${" + name + ":-" + g.variable(value) + "}"
}

// text returns a YAML string with the value, of which a variable may hold all or a part.
func (g *generator) text(value string) string {
	escaped := func(s string) string { return strings.ReplaceAll(s, "$", "$$") }
	from, to := 0, len(value)
	switch g.IntN(4) {
	case 0:
		return strconv.Quote(escaped(value))
	case 1:
		from = g.IntN(to + 1)
		to = from + g.IntN(to-from+1)
	}
	return strconv.Quote(escaped(value[:from]) + g.variable(value[from:to]) + escaped(value[to:]))
}

func (g *generator) one(all ...string) string { return g.text(g.pick(all...)) }

func (g *generator) list(all ...string) string {
	for i := range all {
		all[i] = g.text(all[i])
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func (g *generator) value() string {
	return g.pick("plain", "", "two words", "#fff", "a # b", "it's", `say "hi"`, "$5", "a=b", "100%", "%s", `C:\dir`,
		"one\ntwo", " padded ", "007", "true", "{a}", "postgres://app:s3cret1@db/shop", "http://my_api:80/")
}

// environment returns the key environment, with variables of the shell and of .env among its entries.
func (g *generator) environment() string {
	g.variables++
	passed, over := fmt.Sprint("PASSED", g.variables), fmt.Sprint("OVER", g.variables)
	g.dotenv = append(g.dotenv, g.assignment(over, g.value()))
	g.shell[g.pick(passed, over)] = g.value()
	a, b := g.pick("A", "B", "DB_PASSWORD"), g.pick("C", "D", "API_KEY")
	if g.IntN(2) == 0 {
		return fmt.Sprintf(`[%s, %s, %s, "E=$%s"]`, g.text(a+"="+g.value()), g.text(b+"="+g.value()), passed, over)
	}
	return fmt.Sprintf(`{%s: %s, %s: %s, %s: , %s: , N: 1.50}`,
		a, g.text(g.value()), b, g.text(g.value()), passed, over)
}

func (g *generator) envFile() string {
	g.variables++
	name := fmt.Sprint(g.variables, ".env")
	g.file(name, strings.Join([]string{
		"# settings", g.assignment("A", g.value()), "", g.assignment(g.pick("F", "SMTP_PASSWORD"), g.value()),
		"G=${A}-" + g.variable("g"),
	}, "\n"))
	return g.pick(name, "["+name+", {path: absent.env, required: false}]")
}

func (g *generator) ports() string {
	g.port += 10
	p := strconv.Itoa(g.port)
	if g.IntN(4) == 0 {
		return fmt.Sprintf("[{target: %s, published: %s, protocol: %s, host_ip: %s}]", g.text("80"), g.text(p),
			g.one("tcp", "udp"), g.text("127.0.0.1"))
	}
	span := fmt.Sprintf("%d-%d", g.port, g.port+2)
	return g.list([][]string{
		{p + ":80"}, {"127.0.0.1:" + p + ":80"}, {p + ":53/udp", p + ":53"}, {span + ":90-92"}, {span + ":80"}, {"80"},
		{"0.0.0.0:" + p + ":80", "[::]:" + p + ":80"}, {"[::1]:" + p + ":80"},
	}[g.IntN(8)]...)
}

func (g *generator) volumes() string {
	var all []string
	for _, i := range g.Perm(4)[:1+g.IntN(3)] {
		target := []string{"/data", "/app/cache", "/app/client/cache", "/etc/app"}[i]
		source := g.pick("data", "logs", "./empty", "./absent", "./a/absent", "./conf", "./conf/app.conf", "/srv/files")
		switch kind := map[bool]string{true: "bind", false: "volume"}[strings.Contains(source, "/")]; g.IntN(7) {
		case 0:
			all = append(all, g.text(target))
		case 1:
			all = append(all, fmt.Sprintf("{type: %s, source: %s, target: %s, read_only: %s}", g.text(kind),
				g.text(source), g.text(target), g.one("true", "false")))
		case 2:
			source = g.pick("${HOME}/absent", "~/absent", "${PWD}/conf", "$PWD/empty")
			all = append(all, strconv.Quote(source+":"+target))
		default:
			all = append(all, g.text(source+":"+target+g.pick("", ":ro", ":rw", ":ro,z")))
		}
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func (g *generator) command() string {
	if g.IntN(2) == 0 {
		return g.list("run", "--flag", g.value())
	}
	return g.one("run --port 80 -v", `sh -c 'echo "$HOME" && run'`, `run "two words" a\ b`)
}

// keys returns some keys of a service, as lines of YAML. Only the service's own definition has its names.
func (g *generator) keys(name string, others []string) (out string) {
	add := func(key string, value func() string) {
		if g.IntN(4) == 0 {
			out += "    " + key + ": " + value() + "\n"
		}
	}
	oneOf := func(all ...string) func() string { return func() string { return g.one(all...) } }
	out += "    environment: " + g.environment() + "\n"
	add("command", g.command)
	add("entrypoint", g.command)
	add("volumes", g.volumes)
	add("user", oneOf("1000", "1000:1000", "www-data"))
	add("working_dir", oneOf("/app"))
	add("read_only", oneOf("true", "false"))
	add("shm_size", oneOf("64m", "1gb"))
	add("pull_policy", oneOf("always", "missing"))
	add("restart", oneOf("always", "no", "on-failure:3"))
	add("cap_add", func() string { return g.list("NET_ADMIN") })
	add("tmpfs", func() string { return g.list("/run") })
	add("healthcheck", func() string {
		test := []func() string{
			oneOf("curl -f localhost || exit 1"), func() string { return g.list("CMD", "check", g.value()) },
			func() string { return g.list("CMD-SHELL", "check $PORT") },
		}[g.IntN(3)]()
		return fmt.Sprintf("{test: %s, interval: %s, timeout: %s, retries: %s}", test, g.one("5s", "1m30s"),
			g.one("2s", "20s"), g.one("3", "10"))
	})
	if name == "" {
		return out
	}
	add("env_file", g.envFile)
	add("ports", g.ports)
	add("container_name", oneOf("shop_"+name))
	add("hostname", oneOf(strings.ReplaceAll(name, "_", "")+"-host"))
	add("secrets", func() string { return g.list("token") })
	add("networks", func() string {
		if g.IntN(2) == 0 {
			return g.list(g.pick("front", "default"), "back")
		}
		return "{front: {aliases: " + g.list(name+".internal") + "}}"
	})
	if g.IntN(2) == 0 {
		add("cpus", oneOf("0.5", "2"))
		add("mem_limit", oneOf("512m", "1G", "1.5g"))
	} else {
		add("deploy", func() string {
			return fmt.Sprintf("{resources: {limits: {cpus: %s, memory: %s}, reservations: {memory: %s}}}",
				g.one("0.25", "1"), g.one("1g", "300M"), g.one("64m"))
		})
	}
	if len(others) > 0 {
		add("depends_on", func() string { return g.list(g.pick(others...)) })
		add("links", func() string { return g.list(g.pick(others...) + ":" + name + "-peer") })
	}
	if sources := g.withVolumes; len(others) > 0 && len(sources) > 0 {
		add("volumes_from", func() string { return g.list(g.pick(sources...) + g.pick("", ":ro")) })
	}
	if strings.Contains(out, "\n    volumes: ") {
		g.withVolumes = append(g.withVolumes, name)
	}
	return out
}

func (g *generator) project() *txtar.Archive {
	const objects = "volumes: {data: , logs: }\n"
	main := objects + "networks: {front: , back: {internal: true}}\nsecrets: {token: {file: ./token}}\nservices:\n"
	names := []string{"db", "my_api", "web"}[:1+g.IntN(3)]
	for i, name := range names {
		main += "  " + name + ":\n    image: " + g.text(name+":1.2") + "\n" + g.keys(name, names[:i])
		if g.IntN(4) == 0 {
			file := g.pick("", "base/") + name + ".yml"
			g.file(file, "services:\n  base:\n"+g.keys("", nil))
			main += "    extends: {file: " + file + ", service: base}\n"
		}
	}
	if g.IntN(3) == 0 {
		g.file("compose.override.yml", "services:\n  "+g.pick(names...)+":\n"+g.keys("", nil))
	}
	if g.IntN(4) == 0 {
		g.file("more/compose.yml", objects+"services:\n  extra:\n    image: extra:${EXTRA_TAG:-1}\n"+g.keys("", nil))
		g.file("more/.env", "EXTRA_TAG=2")
		main += "include: [more/compose.yml]\n"
	}
	g.file("compose.yml", main)
	g.file(".env", strings.Join(g.dotenv, "\n"))
	for _, dir := range []string{"", "base/", "more/"} {
		g.file(dir+"conf/app.conf", "listen 80 # in ./"+dir)
		g.file(dir+"conf/other.conf", "debug")
	}
	g.file("token", "t0ken")
	return &txtar.Archive{Files: slices.Clip(g.files)}
}
