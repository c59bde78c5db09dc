package confine_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"

	"orch/engine/api"
	"orch/engine/security/confine"
)

// stack returns the stack shop with the given fields, in protobuf's text format.
func stack(t *testing.T, text string) *api.StackSpec {
	t.Helper()
	s := &api.StackSpec{}
	require.NoError(t, prototext.Unmarshal([]byte(text), s))
	s.Name = "shop"
	return s
}

func service(text string) string { return `services {name: "web" ` + text + `} ` }
func task(text string) string    { return service("task {" + text + "}") }
func option(k, v string) string  { return ` options {key: "` + k + `" value: "` + v + `"}` }

// needs compares the grants that a stack needs with want, in which "-" is a reach that no grant allows.
func needs(t *testing.T, text, want string) {
	t.Helper()
	var got []string
	for _, r := range confine.Reaches(stack(t, text), 8443) {
		if r.Grant == "" {
			got = append(got, "-")
			continue
		}
		got = append(got, r.Grant)
		assert.True(t, confine.Allows([]string{r.Grant}, r.Grant), "%s doesn't allow itself", r.Grant)
	}
	assert.Equal(t, want, strings.Join(got, " "), text)
}

// The rows are those of https://kubernetes.io/docs/concepts/security/pod-security-standards/#baseline.
func TestBaseline(t *testing.T) {
	for _, c := range []struct{ row, stack, want string }{
		{"HostProcess", task(`runtime: "process"`), "process"},
		{"Host Namespaces", task(`pid: "host" ipc: "host" networks: "host"`) + `networks {name: "host" external: true}`,
			"host-pid host-ipc network:host"},
		{"Privileged Containers", task(`privileged: true`), "privileged"},
		{"Capabilities", task(`cap_add: ["CHOWN", "cap_kill", "NET_RAW", "cap_sys_admin", "all"]`),
			"cap:NET_RAW cap:SYS_ADMIN cap:ALL"},
		{"HostPath Volumes", task(`mounts {type: "bind" source: "/srv/x"}`), "bind:/srv/x"},
		{"Host Ports", task(`host_ports {port: 9000 protocol: "udp"}`), "port:9000/udp"},
		{"Host Probes / Lifecycle Hooks", service(`alerts {check {url: "http://u:p@db.test/up?token=1"}}`),
			"url:http://db.test/up"},
		{"AppArmor", task(`security_opt: ["apparmor=docker-default", "apparmor=unconfined", "apparmor:unconfined"]`),
			"security-opt:apparmor=unconfined security-opt:apparmor:unconfined"},
		{"SELinux", task(`security_opt: ["label=type:container_t", "label=type:spc_t", "label=user:u", "disable"]`),
			"security-opt:label=type:spc_t security-opt:label=user:u security-opt:disable"},
		{"/proc Mount Type", task(`security_opt: "systempaths=unconfined"`), "security-opt:systempaths=unconfined"},
		{"Seccomp", task(`security_opt: ["seccomp=builtin", "seccomp=unconfined"]`), "security-opt:seccomp=unconfined"},
		{"Sysctls", task(`sysctls {key: "net.ipv4.tcp_syncookies"} sysctls {key: "kernel.msgmax"}`),
			"sysctl:kernel.msgmax"},
	} {
		t.Run(c.row, func(t *testing.T) { needs(t, c.stack, c.want) })
	}
}

func TestReaches(t *testing.T) {
	volume := func(text string) string { return `volumes {name: "v" ` + text + `}` }
	bind := func(source string) string { return task(`mounts {type: "bind" source: "` + source + `"}`) }
	for _, c := range [][2]string{
		{task(`runtime: "docker" user: "0" group_add: "0" mounts {type: "tmpfs"} networks: "none"
			security_opt: "no-new-privileges:true" ulimits {key: "nofile"} log {driver: "local"`+
			option("max-size", "1m")+`}`) + `networks {name: "none" external: true} secrets {name: "own"}`, ""},
		{task(`mounts {type: "bind" source: "/srv//x/../y/" read_only: true}`), "bind-ro:/srv/y"},
		{task(`mounts {type: "bind" source: "/srv/y" read_only: true create: true}`), "bind-ro:/srv/y"},
		{bind("/srv/${orch:task:stack}/${orch:task:service}/${orch:task:slot}"),
			"bind:/srv/shop/web/${orch:task:slot}"},
		{bind("name"), "-"},
		{`networks {name: "n" shared: true} services {name: "web" aliases: "a.test" task {networks: "n"}}`,
			"alias:a.test"},
		{task(`mounts {type: "npipe"} pid: "container:x"`), "- -"},
		{task(`devices: "/dev/fuse:/dev/x:r" gpus: "1" ulimits {key: "rtprio"} dns: "192.0.2.53"`),
			"device:/dev/fuse gpu ulimit:rtprio dns:192.0.2.53"},
		{task(`devices: "nvidia.com/gpu=all" devices: "nvidia.com/gpu=0:1"`),
			"device:nvidia.com/gpu=all device:nvidia.com/gpu=0:1"},
		{task(`log {driver: "splunk"` + option("splunk-token", "t") + option("splunk-url", "http://l.test") + `}`),
			"log-driver:splunk log-option:splunk-token log-option:splunk-url=http://l.test"},
		{task(`sidecars {task {privileged: true env {key: "U" value: "${orch:url:http:b/web:80}"}}}`),
			"privileged service:b/web"},
		{volume(`external: true`), "volume:v"},
		{`volumes {name: "*" external: true}`, "-"},
		{volume(`formerly: ["shop_v", "other_v"]`), "volume:other_v"},
		{volume(option("o", "ro,rbind") + option("type", "none") + option("device", "/srv/x")), "bind:/srv/x"},
		{volume(option("o", "size=1m,uid=1") + option("type", "tmpfs") + option("device", "tmpfs")), ""},
		{volume(option("o", "size=1m,bind") + option("type", "tmpfs") + option("device", "tmpfs")), "-"},
		{volume(option("type", "ext4") + option("device", "/dev/x")),
			"volume-option:device=/dev/x volume-option:type=ext4"},
		{volume(`driver: "smb"` + option("o", "user=a,password=b")), "volume-driver:smb volume-option:o"},
		{`secrets {name: "b/own" external: true} configs {external: true}`, "secret:b/own -"},
		{`networks {name: "b/net" external: true} networks {name: "n" subnet: "10.9.0.0/24" labels {key: "a.b"}}`,
			"network:b/net subnet:10.9.0.0/24 label:a.b"},
		{service(`labels {key: "team"} labels {key: "org.opencontainers.image.url"} labels {key: "caddy_0"}
			labels {key: "traefik.enable"}`), "label:caddy_0 label:traefik.enable"},
		{service(`ports {target: 22} ports {publish: 8080} ports {publish: 443} ports {publish: 4747}
			ports {publish: 8443} ports {publish: 8081 mode: "host"} ports {publish: 8082 host_ip: "192.0.2.1"}`),
			"port:443 port:4747 port:8443 port:8081 port:8082"},
		{service(`routes {forward_auth {url: "https://Auth.test:443/v?x"}} routes {forward_auth {service: "b/auth"}}
			depends_on {service: "b/db"} depends_on {service: "own"}`),
			"url:https://auth.test/v service:b/db service:b/auth"},
		{task(`configs {name: "c"}`) + `configs {name: "c" content: "${orch:url:http:b/web:80}"}`, "service:b/web"},
	} {
		needs(t, c[0], c[1])
	}
}

func TestARefusalHasThePlaceAndACommandThatIsSafeToPaste(t *testing.T) {
	s := stack(t, service(`origin: "a.star:1:1" task {privileged: true secrets {name: "s"}
		mounts {type: "bind" source: "/x;'y" origin: "a.star:2:1"}}`)+`secrets {name: "s" external: true}`)
	require.EqualError(t, confine.CheckReaches("group:a*", []string{"privileged"}, confine.Reaches(s)),
		`a.star:2:1: service "web" mounts the node's "/x;'y": an admin can allow it with `+
			"`orch operator allow 'group:a*' 'bind:/x;'\\''y'`\n"+
			`a.star:1:1: service "web" reads the cluster's secret "s": an admin can allow it with `+
			"`orch operator allow 'group:a*' secret:s`")
	require.NoError(t, confine.CheckReaches("ci", confine.Grants(confine.Reaches(s)), confine.Reaches(s)))
}

func TestAnImageNeedsAGrantForItsRegistry(t *testing.T) {
	for _, image := range []string{
		"nginx", "localhost:5000", "team/web:1", "index.docker.io/a/b", "GHCR.io/a/b", "eu.gcr.io/a/b",
		"europe-west3-docker.pkg.dev/a/b", "shop.azurecr.io/a", "123456789012.dkr.ecr.eu-west-1.amazonaws.com/a",
	} {
		needs(t, task(`image: "`+image+`"`), "")
	}
	for _, host := range []string{
		"127.0.0.1:5000", "localhost", "[::1]:5000", "Intranet", "a_b.test", "ghcr.io:8080", "ghcr.io.test",
		"a.gcr.io.test", "123456789012.dkr.ecr.s3-us-west-2.amazonaws.com",
	} {
		image, want := `image: "`+host+`/a/b:1" `, "registry:"+strings.ToLower(host)
		needs(t, task(image), want)
		needs(t, task(`image: "`+host+`/a@sha256:`+strings.Repeat("0", 64)+`"`), want)
		needs(t, task(`pull: "never" sidecars {task {`+image+`}}`), want)
		needs(t, task(image+`pull: "never"`), "")
		needs(t, task(image+`build {}`), "")
	}
	require.False(t, confine.Allows([]string{"registry:r.test"}, "registry:r.test:22"))
	for _, host := range []string{"https://r.test", "r.test/team", "*.test", "u@r.test", "r.test:x", "r:0", "r:99999"} {
		_, err := confine.ParseGrant("registry:" + host)
		require.ErrorContains(t, err, "give the host", host)
	}
}

// Compose's short syntax, as in /etc/localtime:/etc/localtime:ro, creates a missing source.
func TestAReadOnlyGrantOnlyCreatesItsOwnPath(t *testing.T) {
	const mount = `mounts {type: "bind" source: "/etc/localtime" read_only: true `
	for _, mounts := range []string{mount + `create: true}`, mount + `} ` + mount + `create: true}`} {
		reaches := confine.Reaches(stack(t, task(mounts)))
		for _, grant := range []string{"bind-ro:/etc/localtime", "bind:/etc/localtime", "bind:/etc/*"} {
			require.NoError(t, confine.CheckReaches("ci", []string{grant}, reaches))
		}
		require.ErrorContains(t, confine.CheckReaches("ci", []string{"bind-ro:/etc"}, reaches),
			"`orch operator allow ci bind-ro:/etc/localtime`")
	}
}
