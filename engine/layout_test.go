package engine_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// may lists which of orch's packages each package may import, except in its tests: the arrows of DESIGN.md.
// Every package must be listed. "x/*" is every package directly below x.
var may = map[string][]string{
	"engine/api":            {},
	"engine/api/apiconnect": {"engine/api"},
	"engine/spec":           {"engine/api"},
	"engine/state":          {"engine/api", "engine/spec", "engine/rows"},
	"engine/rows":           {},
	"engine/reconcile":      {"engine/api", "engine/spec", "engine/state", "engine/hours"},
	"engine/rollout":        {"engine/api", "engine/spec", "engine/state", "engine/hours"},
	"engine/release":        {"engine/api", "engine/spec", "engine/state", "engine/status"},
	"engine/schedule":       {"engine/api", "engine/spec", "engine/state"},
	"engine/status":         {"engine/api", "engine/spec", "engine/state", "engine/reconcile", "engine/rollout"},
	"engine/store":          {"engine/api", "engine/state"},
	"engine/control": {"engine/api", "engine/spec", "engine/state", "engine/reconcile", "engine/rollout",
		"engine/release", "engine/schedule"},
	"engine/certs":       {"engine/api", "engine/spec", "engine/state"},
	"engine/issue":       {"engine/api", "engine/ca", "engine/certs", "engine/seal", "engine/state"},
	"engine/acme":        {"engine/api", "engine/certs", "engine/issue"},
	"engine/acme/testca": {},
	"engine/zone":        {"engine/api"},
	"engine/login":       {"engine/access", "engine/api"},
	"engine/notify":      {"engine/api", "engine/seal", "engine/state", "engine/trace"},
	"engine/alert":       {"engine/api", "engine/rollout", "engine/state"},
	"engine/event":       {"engine/api", "engine/certs", "engine/rollout", "engine/spec", "engine/state"},
	"engine/logcursor":   {"engine/api"},
	"engine/trace":       {"engine/api", "engine/rollout", "engine/state"},
	"engine/access":      {"engine/api", "engine/api/apiconnect", "engine/spec", "engine/state", "engine/ca"},
	"engine/backup":      {"engine/state", "engine/seal"},
	"engine/enroll":      {"engine/api", "engine/state", "engine/ca", "engine/seal"},
	"engine/datadir":     {"engine/api", "engine/ca", "engine/atomicfile"},
	"engine/leaderproxy": {"engine/api", "engine/access", "engine/ca", "engine/state"},
	"engine/quorum":      {"engine/api"},
	"engine/enginepool":  {"engine/ca"},
	"engine/fitness":     nil,
	"engine/hours":       nil,
	"engine/probe":       {"engine/api", "engine/rollout"},
	"engine/dispatch": {"engine/api", "engine/api/apiconnect", "engine/state", "engine/ca", "engine/packed",
		"engine/spec"},
	"engine/encrypted":       {"engine/seal"},
	"engine/packed":          {"engine/api"},
	"engine/tunnel":          {"engine/api"},
	"engine/ca":              {},
	"engine/seal":            {},
	"engine/atomicfile":      {},
	"engine/wake":            {},
	"engine/timeline":        {"engine/wake"},
	"cmd/internal/bootstrap": {"engine/api", "engine/spec", "engine/spelling"},
	"engine/spelling":        {},
	"engine/clusterapi": {
		"engine/api", "engine/api/apiconnect", "engine/spec", "engine/state", "engine/status", "engine/ca",
		"engine/seal", "engine/reconcile", "engine/schedule", "engine/enroll", "engine/backup", "engine/datadir",
		"engine/rollout", "engine/simulate", "engine/spelling", "engine/certs", "engine/tunnel", "engine/notify",
		"engine/control", "engine/access", "engine/login", "engine/encrypted", "engine/event", "engine/logcursor",
	},
	"engine/metrics": {"engine/api", "engine/state", "engine/status"},
	"engine/simulate": {
		"engine/api", "engine/spec", "engine/state", "engine/rollout", "engine/schedule",
		"engine/control", "engine/status", "engine/alert", "engine/event", "engine/notify",
	},
	"engine/script": {"engine/api", "engine/spec", "engine/state", "engine/rollout", "engine/simulate"},
	"engine":        {"engine/*", "engine/api/apiconnect"},

	"agent/task":                {"engine/api"},
	"agent/health":              {"engine/api"},
	"agent/dataplane/nat":       {"engine/api"},
	"agent/dataplane/endpoints": {"engine/api", "agent/dataplane/nat"},
	"agent/dataplane/rules":     {"engine/api"},
	"agent/dataplane/accesslog": {"agent/logfile", "agent/task"},
	"agent/dataplane/ingress": {"engine/api", "agent/dataplane/sockets", "agent/dataplane/rules",
		"agent/dataplane/accesslog", "agent/dataplane/tracing"},
	"agent/dataplane/tracing":   {"engine/api", "agent/dataplane/accesslog"},
	"agent/dataplane/meshrelay": {"agent/dataplane/sockets"},
	"agent/dataplane/relay":     nil,
	"agent/detached":            nil,
	"agent/dataplane/sockets":   nil,
	"agent/locks":               nil,
	"agent/logfile":             {"agent/task"},
	"agent/logfilter":           {"engine/api", "agent/task"},
	"agent/proctree":            nil,
	"agent/taskfiles":           {"engine/api", "agent/task"},
	"agent/docker":              {"engine/api", "agent/task", "agent/taskfiles", "agent/locks", "agent/proctree"},
	"agent/process": {
		"engine/api", "agent/task", "agent/taskfiles", "agent/detached", "agent/locks", "agent/logfile",
		"agent/proctree",
	},
	"agent/runtimetest":         {"engine/api", "agent/task", "agent/worker"},
	"agent/worker":              {"engine/api", "agent/task", "agent/health", "agent/logfilter"},
	"agent/session":             {"engine/api", "engine/api/apiconnect", "engine/packed"},
	"agent/tunnel":              {"engine/api", "engine/api/apiconnect", "agent/task"},
	"agent/usage":               {"engine/api", "agent/task"},
	"agent/dataplane/wireguard": {"engine/api", "agent/detached"},
	"agent/dataplane/overlay":   {"engine/api"},
	"agent/dataplane/vip":       {"engine/api"},
	"agent/dataplane/firewall":  {"engine/api"},
	"agent/dataplane/dns":       {"engine/api", "agent/dataplane/sockets"},
	// The data plane's process is assembled from its parts, like the agent.
	"agent/dataplane/proxy": {"engine/api", "engine/api/apiconnect", "agent/dataplane/ingress", "agent/dataplane/relay",
		"agent/dataplane/meshrelay", "agent/dataplane/dns", "agent/dataplane/sockets", "agent/dataplane/accesslog",
		"agent/dataplane/tracing", "agent/detached", "agent/task"},
	"agent/dataplane": {"engine/api", "agent/dataplane/*", "agent/task"},
	"agent":           {"engine/api", "engine/api/apiconnect", "agent/*", "agent/dataplane/endpoints"},

	"builtins":         {"engine/api", "engine/spec", "engine/spelling", "engine/hours", "builtins/formats"},
	"builtins/formats": {},
	"playbooks": {"engine/api", "engine/spec", "engine/rollout", "builtins", "builtins/formats",
		"playbooks/packages"},
	"playbooks/packages":         {"engine/spelling"},
	"playbooks/packages/fetch":   {"engine/wake", "playbooks/packages"},
	"playbooks/packages/project": {"engine/atomicfile", "playbooks/packages", "playbooks/packages/fetch"},
	"playbooks/playtest": {"engine/api", "engine/spec", "engine/state", "engine/rollout", "engine/simulate",
		"engine/probe", "playbooks", "builtins"},
	"playbooks/analysis": {"engine/spelling", "builtins", "playbooks", "playbooks/playtest"},
	"playbooks/lsp":      {"playbooks", "playbooks/analysis"},
	// An import needs no Starlark: what it writes is checked by whoever calls it.
	"playbooks/compose":         {"engine/spelling"},
	"playbooks/compose/project": {"playbooks/compose"},
	"playbooks/compose/swarm":   {"playbooks/compose"},
}

// shared packages may be imported by the whole engine and agent, except by pure packages. Agents know the engine by its
// messages alone; wake and timeline contain nothing of the engine, only how loops wait and logs are merged.
var shared = []string{"engine/wake", "engine/timeline"}

// roots may import anything: nothing is above them.
var roots = []string{"cmd/", "agent/runtimetest/testdata"}

// banned lists external packages that only some packages may import.
var banned = []struct {
	what string
	only []string
	why  string
}{
	{"github.com/hashicorp/raft", []string{"engine/store"}, "the log has one door, store.Propose"},
	{"github.com/hashicorp/raft-boltdb", []string{"engine/store"}, "the log has one door, store.Propose"},
	{"github.com/compose-spec/compose-go", []string{"playbooks/compose/project"}, "Compose files have one reader"},
	{"github.com/docker/docker", []string{"agent/docker"}, "its client is frozen and will be replaced there"},
	{"golang.org/x/crypto/acme", []string{"engine/acme"}, "CAs have one place"},
	{"golang.org/x/crypto/ssh", []string{"cmd/internal/sshexec"}, "SSH has one place"},
	{"github.com/miekg/dns", []string{"agent/dataplane/dns", "engine/zone", "engine/acme/testca"},
		"answers for tasks, and changes for CAs, have a place each"},
	{"github.com/letsencrypt/pebble", []string{"engine/acme/testca"}, "it is for tests"},
	{"golang.zx2c4.com/wireguard", []string{"agent/dataplane/wireguard"}, "the mesh has one place"},
	{"github.com/skeema/knownhosts", []string{"cmd/internal/sshexec"}, "SSH has one place"},
	{"github.com/kevinburke/ssh_config", []string{"cmd/internal/sshexec"}, "SSH has one place"},
	{
		"go.starlark.net", []string{"builtins", "playbooks", "playbooks/analysis", "playbooks/playtest", "cmd/orch"},
		"Starlark never runs where state is changed",
	},
	{"pgregory.net/rapid", []string{"engine/script"}, "it is for tests"},
	{"text/tabwriter", []string{
		"cmd/internal/show", "cmd/bench", "cmd/bench/network", "cmd/bench/cluster", "cmd/bench/scale"},
		"show.Columns keeps tabs and escapes of tasks out of tables"},
	{"testing", []string{"agent/runtimetest", "playbooks/playtest", "engine/script"}, "it is for tests"},
}

// pure lists packages, or files, whose functions only depend on their arguments.
var pure = map[string][]string{ // package or file -> allowed exceptions
	"engine/spec":             nil,
	"engine/state":            {"sync"}, // guards the pointer to the rows
	"engine/reconcile":        nil,
	"engine/release":          nil,
	"engine/rollout":          nil,
	"engine/schedule":         nil,
	"engine/status":           nil,
	"engine/control/pass.go":  nil,
	"engine/certs":            nil,
	"engine/quorum":           nil,
	"engine/hours":            nil,
	"engine/access":           nil,
	"agent/task":              nil,
	"agent/task/exit.go":      {"syscall"},
	"agent/task/fault.go":     {"syscall"},
	"agent/dataplane/nat":     {"net"}, // parses addresses
	"playbooks/packages":      nil,
	"playbooks/compose":       nil,
	"playbooks/compose/swarm": nil,
	"builtins/formats":        nil,
}

// impureImports lists packages that a pure package must not import, with the reasons.
var impureImports = map[string]string{
	"os":               "a decision depends on nothing outside",
	"net":              "a decision depends on nothing outside",
	"net/http":         "a decision depends on nothing outside",
	"math/rand":        "two engines must decide alike",
	"math/rand/v2":     "two engines must decide alike",
	"crypto/rand":      "two engines must decide alike",
	"sync":             "values need no locks",
	"log":              "callers log",
	"log/slog":         "callers log",
	"context":          "a decision takes no time",
	"unsafe":           "values need no tricks",
	"orch/engine/wake": "a decision takes no time",
}

var clock = []string{"Now", "After", "AfterFunc", "Sleep", "Since", "Until", "Tick", "NewTimer", "NewTicker"}

// blind lists files that import only these packages and have no methods, whose receivers could lead elsewhere.
var blind = map[string][]string{
	"agent/session/heartbeat.go": {"context", "math/rand/v2", "time"}, // without heartbeats, a node counts as down
}

// endless lists calls that may block forever. Agents must not use them, except in one file each.
var endless = map[string]string{ // call -> the file that may have it
	"net.Dial": "", "net.DialTCP": "", "net.DialUnix": "",
	"net.LookupHost": "", "net.LookupIP": "", "net.LookupAddr": "",
	"net.ResolveIPAddr": "", "net.ResolveTCPAddr": "", "net.ResolveUDPAddr": "",
	"wgctrl.New": "agent/dataplane/wireguard/control.go",
}

type file struct {
	pkg, name string
	test      bool
	tree      *ast.File
	imports   []string
}

// files parses the Go files of the module.
func files(t *testing.T) []file {
	t.Helper()
	var all []file
	set := token.NewFileSet()
	for _, top := range []string{"engine", "agent", "builtins", "playbooks", "cmd"} {
		err := filepath.WalkDir(filepath.Join("..", top), func(p string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, ".pb.go") {
				return err
			}
			tree, err := parser.ParseFile(set, p, nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			rel := filepath.ToSlash(strings.TrimPrefix(p, ".."+string(filepath.Separator)))
			f := file{pkg: path.Dir(rel), name: rel, test: strings.HasSuffix(p, "_test.go"), tree: tree}
			for _, i := range tree.Imports {
				name, _ := strconv.Unquote(i.Path.Value)
				f.imports = append(f.imports, name)
			}
			all = append(all, f)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func TestLayout(t *testing.T) {
	comments := map[string]bool{}
	for _, f := range files(t) {
		if !f.test && !strings.Contains(f.pkg, "testdata") {
			comments[f.pkg] = comments[f.pkg] || f.tree.Doc != nil
		}
		for _, bad := range []string{"util", "utils", "common", "helpers", "types", "misc"} {
			if path.Base(f.pkg) == bad {
				t.Errorf("%s: a package is named for what it holds, not %q", f.name, bad)
			}
		}
		if !strings.Contains(f.name, "testdata") {
			sleepless(t, f)
		}
		if !f.test {
			arrows(t, f)
		}
		foreign(t, f)
		purity(t, f)
		patience(t, f)
	}
	for pkg, has := range comments {
		if !has {
			t.Errorf("package %s has no package comment: say what it promises and who may call it", pkg)
		}
	}
}

func isRoot(pkg string) bool {
	return slices.ContainsFunc(roots, func(r string) bool {
		return strings.HasPrefix(pkg+"/", r) || strings.HasPrefix(pkg, r)
	})
}

func arrows(t *testing.T, f file) {
	allowed, known := may[f.pkg]
	for _, i := range f.imports {
		to, ours := strings.CutPrefix(i, "orch/")
		if !ours {
			continue
		}
		if to == "engine/script" || to == "agent/runtimetest" || to == "engine/acme/testca" {
			t.Errorf("%s imports %s, which is for tests", f.name, to)
		}
		if isRoot(f.pkg) || slices.Contains(allowed, to) || slices.Contains(allowed, path.Dir(to)+"/*") {
			continue
		}
		if !known {
			t.Errorf("package %s isn't listed in layout_test.go: say what it may import", f.pkg)
			return
		}
		if slices.Contains(shared, to) && (strings.HasPrefix(f.pkg, "engine") || strings.HasPrefix(f.pkg, "agent")) {
			continue
		}
		t.Errorf("%s imports %s: %s", f.name, to, whyNot(f.pkg, to))
	}
}

// whyNot returns the reason why from may not import to.
func whyNot(from, to string) string {
	floor := func(p string) string { return strings.SplitN(p, "/", 2)[0] }
	switch {
	case floor(from) == "engine" && floor(to) != "engine":
		return "the engine is the ground floor; what it needs from above it declares as an interface"
	case floor(from) == "agent" && floor(to) == "engine":
		return "an agent knows the engine by its messages alone (engine/api)"
	case floor(from) == "agent":
		return "agents' parts know each other only through agent/task and agent/worker's interfaces"
	case floor(from) == "builtins" || floor(from) == "playbooks":
		return "playbooks make specs; clusters are somebody else's matter"
	case to == "engine/store":
		return "only the composition root knows where the log is"
	}
	return "DESIGN.md has no such arrow; packages stay testable by themselves"
}

func foreign(t *testing.T, f file) {
	for _, i := range f.imports {
		for _, b := range banned {
			if i != b.what && !strings.HasPrefix(i, b.what+"/") || slices.Contains(b.only, f.pkg) ||
				f.test && !strings.HasPrefix(b.what, "github.com/hashicorp/raft") {
				continue
			}
			if f.test && f.pkg == "engine" {
				continue
			}
			t.Errorf("%s imports %s, which only %s may: %s", f.name, i, strings.Join(b.only, ", "), b.why)
		}
	}
}

func purity(t *testing.T, f file) {
	allowed, is := pure[f.name]
	if !is {
		allowed, is = pure[f.pkg]
	}
	if !is || f.test {
		return
	}
	for _, i := range f.imports {
		if why := impureImports[i]; why != "" && !slices.Contains(allowed, i) {
			t.Errorf("%s is pure, and imports %s: %s", f.name, i, why)
		}
	}
	ast.Inspect(f.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			t.Errorf("%s is pure, and starts a goroutine", f.name)
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains(clock, n.Sel.Name) {
				t.Errorf("%s is pure, and calls time.%s: the time comes in with the call", f.name, n.Sel.Name)
			}
			if x, ok := n.X.(*ast.Ident); ok && x.Name == "timestamppb" && n.Sel.Name == "Now" {
				t.Errorf("%s is pure, and calls timestamppb.Now: the time comes in with the call", f.name)
			}
		}
		return true
	})
}

// patience checks that agents use no endless calls, and that blind files stay so.
func patience(t *testing.T, f file) {
	if f.test || !strings.HasPrefix(f.pkg, "agent") {
		return
	}
	allowed, is := blind[f.name]
	for _, i := range f.imports {
		if is && !slices.Contains(allowed, i) {
			t.Errorf("%s imports %s: it must depend on nothing that can hang", f.name, i)
		}
	}
	ast.Inspect(f.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if is && n.Recv != nil {
				t.Errorf("%s: %s has a receiver: it must depend on nothing that can hang", f.name, n.Name)
			}
		case *ast.SelectorExpr:
			x, ok := n.X.(*ast.Ident)
			if !ok {
				break
			}
			if only, ends := endless[x.Name+"."+n.Sel.Name]; ends && f.name != only {
				t.Errorf("%s calls %s.%s, which may never return: give it a deadline", f.name, x.Name, n.Sel.Name)
			}
		}
		return true
	})
}

func sleepless(t *testing.T, f file) {
	ast.Inspect(f.tree, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == "time" && s.Sel.Name == "Sleep" &&
				!slices.Contains(f.imports, "testing/synctest") {
				t.Errorf("%s sleeps: inject the time, or wait for what you wait for", f.name)
			}
		}
		return true
	})
}

// The packages and files in the tables above exist.
func TestListedPackagesExist(t *testing.T) {
	for pkg := range may {
		if _, err := build.ImportDir(filepath.Join("..", filepath.FromSlash(pkg)), 0); err != nil {
			t.Errorf("%s is listed, and isn't there: %v", pkg, err)
		}
	}
	for name := range blind {
		if _, err := os.Stat(filepath.Join("..", filepath.FromSlash(name))); err != nil {
			t.Errorf("%s is listed, and isn't there: %v", name, err)
		}
	}
}
