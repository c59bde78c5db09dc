// Package conventions has only tests, which check the whole repository: its layout, its comments and its manual.
package conventions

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
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// root is the folder of the repository.
const root = "../.."

// may lists which of orch's packages each package may import, except in its tests: the arrows of DESIGN.md.
// Every package must be listed. "x/*" is every package directly below x, and "x/..." every package below it.
var may = map[string][]string{
	"internal/atomicfile":   {},
	"internal/bytesize":     {},
	"internal/child":        {},
	"internal/diskspace":    {},
	"internal/imagearchive": {},
	"internal/dockerlogin":  {},
	"internal/htpasswd":     {},
	"internal/lazyregexp":   {},
	"internal/locks":        {},
	"internal/post":         {},
	"internal/prose":        {},
	"internal/ratelimit":    {},
	"internal/registryhttp": {},
	"internal/shellwords":   {},
	"internal/sizelimit":    {},
	"internal/span":         {},
	"internal/spelling":     {},
	"internal/testneed":     {},
	"internal/testproto":    {},
	"internal/testseed":     {},
	"internal/textfile":     {},
	"internal/thread":       {},
	"internal/timeline":     {"internal/wake"},
	"internal/unixsocket":   {},
	"internal/wake":         {},

	"internal/restic":            {"internal/atomicfile"},
	"internal/restic/restictest": {"internal/restic", "internal/testneed"},
	"engine/api/repository":      {"engine/api", "internal/restic"},
	"engine/backup/target": {
		"engine/api", "engine/api/repository", "engine/security/seal", "engine/spec", "engine/state", "internal/restic",
	},
	"agent/backup/probe": {"engine/api", "engine/api/repository", "internal/restic"},

	"engine/api":              {},
	"engine/api/apiconnect":   {"engine/api"},
	"engine/api/layerchunk":   {"engine/api"},
	"engine/api/logcursor":    {"engine/api"},
	"engine/api/volumeop":     {"engine/api"},
	"engine/api/volumeorders": {"engine/api"},
	"engine/api/ordered":      {"engine/api", "engine/api/volumeorders"},
	"engine/api/packed":       {"engine/api"},
	"engine/api/resume":       {"engine/api"},

	"engine/spec":       {"engine/api", "engine/spec/hours"},
	"engine/spec/cron":  {},
	"engine/spec/hours": {},

	"engine/state": {
		"engine/api", "engine/spec", "engine/state/rows", "engine/state/phrase", "engine/spec/cron",
	},
	"engine/state/rows":   {},
	"engine/state/phrase": {"engine/api"},

	"engine/state/presence": {"engine/api", "engine/spec", "engine/state"},

	"engine/store":        {"engine/api", "engine/state"},
	"engine/store/backup": {"engine/state", "engine/security/seal"},

	"engine/control": {
		"engine/api", "engine/spec", "engine/state", "engine/control/reconcile", "engine/control/rollout",
		"engine/control/release", "engine/schedule", "engine/control/loop", "engine/volume/operation",
		"engine/volume/place", "engine/volume", "internal/shellwords",
		"engine/advice",
	},
	"engine/volume/volumesnapshot": {"engine/api", "engine/spec", "engine/state"},
	"engine/control/loop":          {"engine/api", "engine/state"},
	"engine/control/loop/looptest": {"engine/api", "engine/state", "engine/control/loop"},
	"engine/control/probe":         {"engine/api", "engine/control/rollout"},
	"engine/control/reconcile": {
		"engine/api", "engine/spec", "engine/state", "engine/spec/hours", "engine/spec/cron", "engine/volume/place",
		"engine/volume/volumesnapshot", "engine/control/rollout", "engine/volume/operation",
	},
	"engine/control/release": {
		"engine/api", "engine/spec", "engine/state", "engine/control/status", "engine/volume/volumesnapshot",
	},
	"engine/control/rollout": {
		"internal/traffic",
		"engine/api", "engine/spec", "engine/state", "engine/spec/hours", "engine/volume/place",
		"engine/volume/volumesnapshot",
	},
	"engine/control/scale": {"engine/api", "engine/spec", "engine/state", "engine/control/rollout"},
	"engine/control/scale/scaleloop": {
		"engine/api", "engine/state", "engine/control/loop", "engine/control/rollout", "engine/control/scale",
	},
	"engine/schedule": {"engine/api", "engine/spec", "engine/state"},
	"engine/verdict": {
		"engine/api", "engine/spec", "engine/state", "engine/control/status", "engine/control/reconcile",
		"engine/control/rollout",
		"engine/control",               // whether a sleeping service could wake
		"engine/volume/volumesnapshot", // which snapshots a rollout waits for
	},
	"engine/control/status": {
		"engine/advice",
		"engine/api", "engine/spec", "engine/state", "engine/control/reconcile", "engine/control/rollout",
	},

	"engine/backup": {
		"engine/api", "engine/spec", "engine/state", "engine/volume", "engine/volume/operation", "internal/spelling",
	},

	"engine/advice": {
		"engine/api", "engine/state", "engine/backup", "engine/volume", "engine/volume/drain",
		"engine/volume/operation", "engine/volume/place", "internal/shellwords",
		"engine/schedule", // where a drain's tasks go
	},

	"engine/volume": {
		"engine/api", "engine/spec", "engine/state", "engine/volume/place", "internal/spelling", "internal/span",
	},
	"engine/volume/operation": {
		"engine/api", "engine/spec", "engine/state", "engine/schedule", "internal/spelling",
		"engine/volume/place", "engine/volume",
	},
	"engine/volume/risk": {
		"engine/api", "engine/spec", "engine/state", "engine/backup", "engine/volume/operation", "internal/shellwords",
	},
	"engine/volume/rename": {"engine/api", "engine/spec", "engine/state"},
	"engine/volume/place":  {"engine/api", "engine/api/volumeorders", "engine/spec", "engine/state"},

	"engine/security/access": {"engine/api", "engine/spec", "engine/state", "engine/security/ca"},
	"engine/security/audit":  {"engine/api", "engine/state", "engine/security/ca"},
	"engine/security/ca":     {},
	"engine/security/login":  {"engine/security/access", "engine/api"},
	"engine/security/confine": {
		"engine/api", "engine/spec", "internal/bytesize", "internal/spelling",
	},
	"engine/security/cilogin": {
		"engine/api", "engine/spec", "engine/state", "engine/security/access",
	},
	"engine/security/outbound": {
		"engine/api", "engine/spec", "engine/state", "engine/security/confine", "engine/security/grants",
		"engine/security/seal",
	},
	"engine/security/grants": {
		"engine/api", "engine/spec", "engine/state", "engine/security/confine", "engine/security/seal",
		"engine/security/registry", "engine/security/cilogin", "internal/spelling",
	},
	"engine/security/registry": {
		"engine/api", "engine/spec", "engine/state", "engine/security/access", "engine/security/ca",
		"engine/security/seal", "internal/dockerlogin",
	},
	"engine/security/redact": {"engine/api", "engine/spec", "engine/state"},
	"engine/security/seal":   {},
	"engine/security/sops":   {"engine/security/seal"},

	"engine/membership": {
		"engine/api", "engine/api/apiconnect", "engine/control/loop", "engine/membership/datadir",
		"engine/membership/enginepool", "engine/membership/enroll", "engine/membership/fitness",
		"engine/membership/quorum", "engine/security/access", "engine/security/ca", "engine/security/seal",
		"engine/state", "engine/store",
	},
	"engine/membership/datadir":    {"engine/api", "engine/security/ca", "engine/state"},
	"engine/membership/enginepool": {"engine/security/ca"},
	"engine/membership/enroll": {
		"engine/volume", "engine/advice",
		"engine/api", "engine/state", "engine/security/ca", "engine/security/seal", "engine/security/audit",
	},
	"engine/membership/fitness": {"engine/api", "engine/control/loop", "engine/state"},
	"engine/membership/quorum":  {"engine/api"},

	"engine/dispatch": {
		"engine/api", "engine/api/apiconnect", "engine/state", "engine/security/ca", "engine/api/packed", "engine/spec",
		"engine/control/loop", "engine/volume", "engine/api/resume", "engine/control/scale", "engine/security/access",
		"engine/certs",             // which pair a route with its own certificate serves
		"engine/control/reconcile", // which other passwords a database accepts
		"engine/security/outbound", // which stacks may reach link-local addresses
	},
	"engine/dispatch/tunnel": {"engine/api", "engine/api/apiconnect"},

	"engine/image": {
		"engine/api", "engine/api/apiconnect", "engine/spec", "engine/state", "engine/security/ca",
		"engine/image/layerfile", "internal/imagearchive", "engine/api/layerchunk", "engine/security/access",
	},
	"engine/image/keep":      {"engine/api", "engine/state", "engine/clusterapi/draft"},
	"engine/image/layerfile": {"engine/api/layerchunk", "internal/imagearchive"},
	"engine/image/prefetch":  {"engine/api", "engine/spec", "engine/state", "engine/control/loop"},
	"engine/image/tags":      {"engine/api", "engine/spec", "engine/state", "engine/security/registry"},
	"engine/image/tagcheck": {
		"engine/api", "engine/spec", "engine/state", "engine/image/tags", "engine/security/registry",
		"engine/security/outbound",
	},
	"engine/image/tagcheck/tagloop": {
		"engine/api", "engine/spec", "engine/state", "engine/control/loop", "engine/image/tags",
		"engine/image/tagcheck", "engine/security/registry", "engine/security/seal",
	},

	"engine/image/refresh": {
		"engine/api", "engine/backup", "engine/image/tags", "engine/spec", "engine/spec/hours", "engine/state",
		"engine/verdict",
	},
	"engine/image/refresh/refreshloop": {
		"engine/api", "engine/clusterapi/draft", "engine/control/loop", "engine/image/refresh", "engine/state",
	},

	"engine/backup/cluster": {
		"engine/api", "engine/api/repository", "engine/backup/target", "engine/control/loop", "engine/image/layerfile",
		"engine/membership/datadir", "engine/security/seal", "engine/state", "engine/store/backup", "internal/restic",
	},
	"engine/backup/cluster/restore": {
		"engine/api", "engine/api/repository", "engine/backup", "engine/backup/cluster", "engine/backup/target",
		"engine/image/layerfile", "engine/membership/datadir", "engine/membership/enroll", "engine/security/ca",
		"engine/security/seal", "engine/state", "engine/store", "engine/store/backup", "engine/volume",
		"internal/restic",
	},

	"engine/certs":             {"engine/api", "engine/spec", "engine/state"},
	"engine/certs/acme":        {"engine/api", "engine/certs", "engine/certs/issuer"},
	"engine/certs/acme/testca": {},
	"engine/certs/dns01":       {"engine/api"},
	"engine/certs/issuer": {
		"engine/api", "engine/security/ca", "engine/certs", "engine/security/seal", "engine/state",
		"engine/control/loop",
	},

	"engine/monitor/alert": {"engine/api", "engine/control/loop", "engine/control/rollout", "engine/state"},
	"engine/monitor/event": {
		"engine/api", "engine/certs", "engine/control/rollout", "engine/spec", "engine/state", "engine/volume",
		"engine/backup", "engine/verdict", "engine/volume/drain",
		"engine/advice",
	},
	"engine/monitor/examiner": {
		"engine/api", "engine/control/loop", "engine/monitor/problem",
		"engine/state", "engine/volume/drain", "engine/monitor/event",
		"engine/verdict", // the way back from a failed refresh
	},
	"engine/monitor/history": {"engine/api", "engine/spec", "engine/state", "engine/state/phrase"},
	"engine/monitor/problem": {
		"engine/advice", "engine/api", "engine/api/apiconnect", "engine/api/volumeop", "engine/control/status",
		"engine/security/access", "engine/spec", "engine/state", "engine/volume/drain", "engine/verdict",
	},
	"engine/volume/drain": {"engine/api"},
	"engine/monitor/metrics": {
		"engine/api", "engine/spec", "engine/state", "engine/verdict", "engine/volume", "engine/backup",
		"engine/monitor/problem",
	},
	"engine/monitor/review": {
		"engine/api", "engine/control/rollout", "engine/spec", "engine/state", "internal/traffic",
	},
	"engine/monitor/review/reviewloop": {"engine/api", "engine/control/loop", "engine/monitor/review", "engine/state"},
	"engine/monitor/trace": {
		"engine/api", "engine/control/rollout", "engine/state", "engine/security/redact",
	},
	"engine/monitor/webhook": {
		"engine/api", "engine/security/seal", "engine/state", "engine/monitor/trace", "engine/control/loop",
		"engine/security/outbound", "engine/spec", "engine/monitor/event", "engine/security/redact",
	},

	"engine/simulate": {
		"engine/volume/volumesnapshot", "engine/control/scale", "engine/volume/rename",
		"engine/api", "engine/spec", "engine/state", "engine/control/rollout", "engine/schedule",
		"engine/control", "engine/control/status", "engine/monitor/alert", "engine/monitor/event",
		"engine/monitor/webhook", "engine/volume", "engine/volume/operation", "engine/api/volumeorders",
		"engine/control/release", "engine/backup", "engine/image/refresh", "engine/image/tagcheck", "engine/image/tags",
	},
	"engine/simulate/simtest": {
		"engine/api", "engine/spec", "engine/state", "engine/control/rollout", "engine/simulate",
		"engine/control/status",
	},

	"engine/clusterapi": {
		"engine/backup/target", "engine/control/scale",
		"engine/security/registry", "engine/security/confine", "engine/security/redact",
		"engine/control/rotate", "engine/volume", "engine/volume/operation", "internal/imagearchive",
		"engine/security/grants", "engine/control/console",
		"engine/image/keep", "engine/backup", "engine/volume/drain", "engine/verdict", "engine/volume/risk",
		"engine/api", "engine/api/apiconnect", "engine/spec", "engine/state", "engine/control/status",
		"engine/security/ca", "engine/security/seal", "engine/control/reconcile", "engine/schedule",
		"engine/membership/enroll", "engine/store/backup", "engine/membership/datadir", "engine/control/rollout",
		"engine/simulate", "internal/spelling", "engine/certs", "engine/dispatch/tunnel", "engine/monitor/webhook",
		"engine/control", "engine/security/access", "engine/security/login", "engine/security/sops",
		"engine/monitor/event", "engine/api/logcursor", "engine/clusterapi/draft", "engine/security/audit",
		"engine/security/cilogin", "engine/monitor/examiner", "engine/monitor/problem", "engine/monitor/review",
		"engine/advice", "engine/image/tagcheck", "engine/image/refresh", "engine/monitor/history",
	},
	"engine/clusterapi/draft": {
		"engine/certs",                      // whether a route's own certificate is usable
		"engine/control", "engine/schedule", // whether sleeping services can still wake
		"engine/control/reconcile", // on which nodes a global service runs
		"engine/control/status",    // a plan words what is held back from a folder as the status will
		"engine/volume/volumesnapshot",
		"engine/security/ca", "engine/security/registry", "engine/security/access",
		"engine/security/confine", "engine/security/grants", "engine/security/outbound",
		"engine/api", "engine/spec", "engine/state", "engine/control/rollout", "engine/simulate",
		"engine/security/seal", "engine/security/sops", "engine/volume/place", "internal/spelling",
		"engine/volume/rename",
		"engine/advice",
		"engine/image/tags", // which tags a refresh follows
	},
	"engine/control/console": {"engine/api", "engine/api/volumeop", "engine/spec", "engine/state", "engine/schedule"},
	"engine/control/rotate": {
		"engine/api", "engine/state", "engine/clusterapi/draft", "engine/control/status", "engine/security/seal",
		"engine/spec",
	},
	"engine/clusterapi/leaderproxy": {
		"engine/api", "engine/api/apiconnect", "engine/security/access", "engine/security/ca", "engine/state",
	},

	"engine": {"engine/...", "internal/..."},

	"agent": {"agent/...", "engine/api", "engine/api/apiconnect", "engine/api/repository", "internal/restic"},
	"agent/backup": {
		"engine/api", "engine/api/repository", "agent/task", "agent/volume", "agent/backup/localcopy",
		"agent/worker", "engine/api/volumeorders", "internal/restic",
		"agent/backup/scratch", "agent/volume/copier", "agent/volume/follow", "agent/backup/freeze",
	},
	"agent/forecast":            {"engine/api"},
	"agent/history":             {"engine/api", "agent/retention"},
	"agent/history/historytest": {"engine/api", "agent/history"},
	"agent/space":               {"engine/api", "agent/task"},
	"agent/symptom":             {"engine/api", "agent/usage", "internal/traffic"},
	"agent/backup/scratch": {
		"engine/api", "agent/task", "agent/health", "agent/worker", "agent/volume/copier", "agent/volume/follow",
	},
	"agent/dataplane":           {"engine/api", "agent/dataplane/*", "agent/task"},
	"agent/dataplane/accesslog": {"agent/logs/logfile", "agent/task"},
	"agent/dataplane/dns":       {"engine/api", "agent/dataplane/sockets"},
	"agent/dataplane/endpoints": {
		"engine/api", "agent/dataplane/nat", "agent/dataplane/rules", "agent/dataplane/transparent",
	},
	"agent/dataplane/firewall": {"engine/api", "agent/dataplane/transparent"},
	"agent/dataplane/idle":     {},
	"agent/dataplane/ingress": {
		"engine/api", "agent/dataplane/sockets", "agent/dataplane/rules", "agent/dataplane/accesslog",
		"agent/dataplane/tracing", "agent/dataplane/idle", "agent/dataplane/pump", "agent/dataplane/transparent",
		"agent/dataplane/ledger", "agent/dataplane/split",
	},
	"agent/dataplane/ledger":    {"engine/api", "internal/traffic"},
	"agent/dataplane/split":     {},
	"internal/traffic":          {"engine/api"},
	"agent/dataplane/meshrelay": {"agent/dataplane/sockets"},
	"agent/dataplane/nat":       {"engine/api"},
	"agent/dataplane/overlay":   {"engine/api"},
	// The data plane's process is assembled from its parts, like the agent.
	"agent/dataplane/proxy": {
		"engine/api", "engine/api/apiconnect", "agent/dataplane/ingress", "agent/dataplane/relay",
		"agent/dataplane/meshrelay", "agent/dataplane/dns", "agent/dataplane/sockets", "agent/dataplane/accesslog",
		"agent/dataplane/tracing", "agent/dataplane/transparent", "agent/task", "internal/unixsocket",
	},
	"agent/dataplane/pump":        {"agent/dataplane/transparent"},
	"agent/dataplane/relay":       {"agent/dataplane/transparent"},
	"agent/dataplane/rules":       {"engine/api", "internal/ratelimit"},
	"agent/dataplane/sockets":     {},
	"agent/dataplane/tracing":     {"engine/api", "agent/dataplane/accesslog"},
	"agent/dataplane/transparent": {"engine/api"},
	"agent/dataplane/vip":         {"engine/api"},
	"agent/dataplane/wireguard":   {"engine/api"},
	"agent/runtime/docker": {
		"engine/api", "engine/api/volumeorders", "agent/task", "agent/runtime/taskfiles", "agent/runtime/proctree",
		"agent/runtime/volumefiles", "agent/runtime/projectfolder",
		"agent/tunnel/taskcopy", "internal/dockerlogin", "agent/session/engines", "agent/image", "agent/image/clean",
		"agent/dataplane/sockets", "internal/registryhttp",
	},
	"agent/session/engines": {"engine/api", "engine/api/apiconnect"},
	"agent/image/clean":     {"engine/api", "agent/image"},
	"agent/image": {
		"engine/api", "engine/api/layerchunk", "agent/session/engines", "agent/task", "internal/imagearchive",
	},
	"agent/backup/freeze":   {"agent/task"},
	"agent/health":          {"engine/api"},
	"agent/logs/logarchive": {"engine/api", "agent/task", "agent/retention"},
	"agent/retention":       {},
	"agent/logs/logfile":    {"agent/task"},
	"agent/logs/logfilter":  {"engine/api", "agent/task"},
	"agent/runtime/projectfolder": {
		"engine/api", "agent/runtime/taskfiles", "agent/runtime/volumefiles",
	},
	"agent/runtime/process": {
		"engine/api", "engine/api/volumeorders", "agent/task", "agent/runtime/taskfiles",
		"agent/logs/logfile", "agent/runtime/proctree", "agent/tunnel/taskcopy",
	},
	"agent/runtime/proctree":   {},
	"agent/image/registrytest": {},
	"agent/runtime/runtimetest": {
		"engine/api", "agent/task", "agent/worker", "agent/volume", "agent/tunnel/taskcopy", "agent/backup/freeze",
		"agent/runtime/proctree", "internal/testneed",
	},
	"agent/session":             {"engine/api", "engine/api/apiconnect", "engine/api/packed", "engine/api/resume"},
	"agent/task":                {"engine/api", "engine/api/volumeorders"},
	"agent/tunnel/taskcopy":     {"engine/api", "agent/task"},
	"agent/runtime/volumefiles": {},
	"agent/runtime/taskfiles":   {"engine/api", "agent/task"},
	"agent/tunnel":              {"engine/api", "engine/api/apiconnect", "agent/task"},
	"agent/usage":               {"engine/api", "agent/task"},
	"agent/volume/follow":       {},
	"agent/volume/copier":       {},
	"agent/volume/copyjob":      {"agent/volume/copier"},
	"agent/backup/localcopy":    {"engine/api", "agent/backup/freeze", "agent/volume/copyjob", "agent/volume/copier"},
	"agent/volume": {
		"engine/api", "engine/api/volumeorders", "agent/task", "internal/atomicfile", "internal/shellwords",
	},
	"agent/volume/transfer": {
		"engine/api", "agent/task", "agent/volume", "agent/volume/copier", "agent/volume/copyjob",
		"agent/volume/follow", "engine/api/volumeop",
	},
	"agent/worker": {
		"engine/api", "agent/task", "agent/health", "agent/logs/logfilter", "agent/backup/freeze",
		"agent/logs/logarchive",
	},

	"builtins": {
		"engine/api", "engine/spec", "internal/spelling", "engine/spec/hours", "engine/spec/cron", "builtins/formats",
	},
	"builtins/formats": {},

	"playbooks":          {},
	"playbooks/analysis": {"internal/spelling", "builtins", "playbooks/eval", "playbooks/playtest"},
	// An import needs no Starlark: what it writes is checked by whoever calls it.
	"playbooks/compose":         {"engine/api", "engine/spec", "internal/spelling", "playbooks/compose/traefik"},
	"playbooks/compose/traefik": {"engine/api", "engine/spec"},
	"playbooks/compose/project": {"playbooks/compose"},
	"playbooks/compose/swarm":   {"playbooks/compose"},
	"playbooks/eval": {
		"playbooks", "engine/api", "engine/spec", "engine/control/rollout", "builtins", "builtins/formats",
		"playbooks/packages", "internal/atomicfile", "internal/wake",
	},
	"playbooks/lsp":      {"playbooks/eval", "playbooks/analysis"},
	"playbooks/packages": {"internal/spelling"},
	"playbooks/packages/fetch": {
		"internal/atomicfile", "internal/dockerlogin", "internal/registryhttp", "internal/wake", "playbooks/packages",
	},
	"playbooks/packages/project": {"internal/atomicfile", "playbooks/packages", "playbooks/packages/fetch"},
	"playbooks/playtest": {
		"engine/api", "engine/spec", "engine/state", "engine/control/rollout", "engine/simulate",
		"engine/control/probe", "playbooks/eval", "builtins",
	},

	"cmd/internal/bootstrap": {"engine/api", "engine/spec", "engine/membership/datadir", "internal/spelling"},
}

// shared packages may be imported by the whole engine and agent, except by pure packages. Agents know the engine by its
// messages alone; these contain nothing of the engine, only how loops wait, logs are merged, bodies are posted and
// files are replaced.
var shared = []string{"internal/wake", "internal/timeline", "internal/post", "internal/atomicfile", "internal/locks"}

// basic packages may be imported by all, like the standard library; impureImports has the exceptions.
var basic = []string{
	"internal/bytesize", "internal/htpasswd", "internal/sizelimit", "internal/span", "internal/conceal",
	"internal/child", "internal/diskspace", "internal/prose", "internal/shellwords", "internal/textfile",
	"internal/lazyregexp", "internal/thread",
}

// roots may import anything: nothing is above them.
var roots = []string{"cmd/", "agent/runtime/runtimetest/testdata"}

// banned lists external packages that only some packages may import.
var banned = []struct {
	what string
	only []string
	why  string
}{
	{"github.com/hashicorp/raft", []string{"engine/store"}, "the log has one door, store.Propose"},
	{"github.com/hashicorp/raft-boltdb", []string{"engine/store"}, "the log has one door, store.Propose"},
	{"github.com/compose-spec/compose-go", []string{"playbooks/compose/project"}, "Compose files have one reader"},
	{"github.com/docker/docker", []string{"agent/runtime/docker"}, "its client is frozen and will be replaced there"},
	{"golang.org/x/crypto/acme", []string{"engine/certs/acme"}, "CAs have one place"},
	{"golang.org/x/crypto/ssh", []string{"cmd/internal/sshexec"}, "SSH has one place"},
	{"github.com/miekg/dns", []string{"agent/dataplane/dns", "engine/certs/dns01", "engine/certs/acme/testca"},
		"answers for tasks, and changes for CAs, have a place each"},
	{"github.com/letsencrypt/pebble", []string{"engine/certs/acme/testca"}, "it is for tests"},
	{"golang.zx2c4.com/wireguard", []string{"agent/dataplane/wireguard"}, "the mesh has one place"},
	{"github.com/godbus/dbus", []string{"agent/dataplane/firewall", "agent/runtime/process"}, "firewalld and systemd"},
	{"github.com/skeema/knownhosts", []string{"cmd/internal/sshexec"}, "SSH has one place"},
	{"github.com/kevinburke/ssh_config", []string{"cmd/internal/sshexec"}, "SSH has one place"},
	{
		"go.starlark.net",
		[]string{"builtins", "playbooks/eval", "playbooks/analysis", "playbooks/playtest", "cmd/orch"},
		"Starlark never runs where state is changed",
	},
	{"github.com/johannesboyne/gofakes3", []string{"internal/restic/restictest"}, "it is for tests"},
	{"pgregory.net/rapid", []string{"engine/simulate/simtest", "internal/testproto"}, "it is for tests"},
	{"text/tabwriter", []string{
		"cmd/internal/term", "cmd/bench", "cmd/bench/network", "cmd/bench/cluster", "cmd/bench/scale"},
		"term.Columns keeps tabs and escapes of tasks out of tables"},
	{
		"testing", []string{
			"agent/runtime/runtimetest", "playbooks/playtest", "engine/simulate/simtest", "cmd/e2e",
			"internal/restic/restictest", "internal/testneed", "internal/testseed",
		},
		"it is for tests",
	},
}

// pure lists packages, or files, whose functions only depend on their arguments.
var pure = map[string][]string{ // package or file -> allowed exceptions
	"engine/advice":                nil,
	"engine/api/volumeorders":      nil,
	"engine/api/volumeop":          nil,
	"engine/spec":                  nil,
	"engine/state":                 {"sync"}, // guards the pointer to the rows, and an index of them
	"engine/state/phrase":          {"sync"}, // caches where messages have phrases
	"engine/state/presence":        nil,
	"engine/control/reconcile":     nil,
	"engine/control/release":       nil,
	"engine/control/rollout":       nil,
	"engine/control/scale":         nil,
	"engine/schedule":              nil,
	"engine/volume/volumesnapshot": nil,
	"engine/control/status":        nil,
	"engine/verdict":               nil,
	"engine/volume/rename":         nil,
	"engine/volume/place":          nil,
	"engine/volume/risk":           nil,
	"engine/control/data.go":       nil,
	"engine/control/next_start.go": nil,
	"engine/control/trial.go":      nil,
	"engine/control/sleep.go":      nil,
	"engine/control/pass.go":       nil,
	"engine/control/placement.go":  nil,
	"engine/control/decide.go":     nil,
	"engine/control/entries.go":    nil,
	"engine/volume/operation":      nil,
	"engine/backup":                nil,
	"engine/image/refresh":         nil,
	"engine/image/keep":            nil,
	"engine/image/tags":            nil,
	"engine/image/tagcheck":        nil,
	"engine/certs":                 nil,
	"engine/control/rotate":        {"context"}, // package draft takes one
	"engine/control/console":       nil,
	"engine/membership/quorum":     nil,
	"engine/spec/hours":            nil,
	"engine/spec/cron":             nil,
	"engine/security/access":       nil,
	"engine/security/confine":      {"net", "net/netip", "net/url"}, // only to parse addresses
	"agent/task":                   nil,
	"agent/task/exit.go":           {"syscall"},
	"agent/task/fault.go":          {"syscall"},
	"agent/dataplane/nat":          {"net"}, // parses addresses
	"playbooks/packages":           nil,
	"playbooks/compose":            nil,
	"playbooks/compose/swarm":      nil,
	"playbooks/compose/traefik":    nil,
	"builtins/formats":             nil,
	"internal/textfile":            nil,
	"internal/conceal":             {"net/url"}, // only to unescape
	"engine/security/redact":       nil,
	"engine/volume/drain":          nil,
	"agent/symptom":                nil,
	"agent/forecast":               nil,
	"internal/traffic":             nil,
	"engine/monitor/problem":       nil,
	"engine/monitor/history":       nil,
	"engine/monitor/review":        nil,
	"cmd/internal/web/chart":       nil,
}

// impureImports lists packages that a pure package must not import, with the reasons.
var impureImports = map[string]string{
	"os":                       "a decision depends on nothing outside",
	"net":                      "a decision depends on nothing outside",
	"net/http":                 "a decision depends on nothing outside",
	"math/rand":                "two engines must decide alike",
	"math/rand/v2":             "two engines must decide alike",
	"crypto/rand":              "two engines must decide alike",
	"sync":                     "values need no locks",
	"log":                      "callers log",
	"log/slog":                 "callers log",
	"context":                  "a decision takes no time",
	"unsafe":                   "values need no tricks",
	"orch/internal/atomicfile": "a decision depends on nothing outside",
	"orch/internal/child":      "a decision depends on nothing outside",
	"orch/internal/diskspace":  "a decision depends on nothing outside",
	"orch/internal/sizelimit":  "a decision depends on nothing outside",
	"orch/internal/thread":     "a decision depends on nothing outside",
	"orch/internal/wake":       "a decision takes no time",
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

// single lists pieces of source text that only one package may have, except in tests. All others call that package.
var single = map[string]string{
	".Bavail":                      "internal/diskspace",
	"Meta().Get(api.ReasonHeader)": "engine/api/apiconnect",
	"`'\\''`":                      "internal/shellwords",
}

func TestHelpersStaySingle(t *testing.T) {
	for _, f := range files(t) {
		text, err := os.ReadFile(filepath.Join(root, f.name))
		require.NoError(t, err)
		for piece, pkg := range single {
			if !f.test && f.pkg != pkg && strings.Contains(string(text), piece) {
				t.Errorf("%s has %s: use %s", f.name, piece, pkg)
			}
		}
	}
}

type file struct {
	pkg, name string
	test      bool
	tree      *ast.File
	imports   []string
	set       *token.FileSet
}

// files returns the Go files of the module.
func files(t *testing.T) []file {
	t.Helper()
	all, err := parseModule()
	if err != nil {
		t.Fatal(err)
	}
	return slices.Clone(all)
}

var parseModule = sync.OnceValues(func() (all []file, _ error) {
	set := token.NewFileSet()
	for _, top := range []string{"engine", "agent", "builtins", "playbooks", "cmd", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(p string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, ".pb.go") {
				return err
			}
			tree, err := parser.ParseFile(set, p, nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			rel := filepath.ToSlash(strings.TrimPrefix(p, root+"/"))
			f := file{pkg: path.Dir(rel), name: rel, test: strings.HasSuffix(p, "_test.go"), tree: tree, set: set}
			for _, i := range tree.Imports {
				name, _ := strconv.Unquote(i.Path.Value)
				f.imports = append(f.imports, name)
			}
			all = append(all, f)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
})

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
			skipless(t, f)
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
		if !ours || slices.Contains(basic, to) {
			continue
		}
		if to == "engine/simulate/simtest" || to == "agent/runtime/runtimetest" || to == "engine/certs/acme/testca" ||
			to == "engine/control/loop/looptest" || to == "internal/testseed" || to == "internal/testproto" ||
			to == "engine/security/login/testprovider" || to == "agent/history/historytest" || to == "cmd/e2e" {
			t.Errorf("%s imports %s, which is for tests", f.name, to)
		}
		explainsRows := to == "engine/state/phrase" || to == "engine/state/presence"
		if explainsRows && slices.Contains(allowed, "engine/state") {
			continue
		}
		if to == "engine/api/volumeop" && slices.Contains(allowed, "engine/api") { // it explains a message
			continue
		}
		top, _, _ := strings.Cut(to, "/")
		if isRoot(f.pkg) || slices.Contains(allowed, to) || slices.Contains(allowed, path.Dir(to)+"/*") ||
			slices.Contains(allowed, top+"/...") {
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
		return "only the composition root, and what changes raft's servers or files, knows where the log is"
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

// skipless reports a test that skips by itself. In a property, t.Skip() without a reason only draws another case.
func skipless(t *testing.T, f file) {
	for n := range ast.Preorder(f.tree) {
		call, ok := n.(*ast.CallExpr)
		if !ok || f.pkg == "internal/testneed" {
			continue
		}
		s, ok := call.Fun.(*ast.SelectorExpr)
		if ok && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, s.Sel.Name) &&
			(len(call.Args) > 0 || !slices.Contains(f.imports, "pgregory.net/rapid")) {
			t.Errorf("%s skips a test: use internal/testneed, or return if the case doesn't apply",
				f.set.Position(call.Pos()))
		}
	}
}

// The packages and files in the tables above exist.
func TestListedPackagesExist(t *testing.T) {
	for pkg := range may {
		if _, err := build.ImportDir(filepath.Join(root, filepath.FromSlash(pkg)), 0); err != nil {
			t.Errorf("%s is listed, and isn't there: %v", pkg, err)
		}
	}
	for name := range blind {
		if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(name))); err != nil {
			t.Errorf("%s is listed, and isn't there: %v", name, err)
		}
	}
}
