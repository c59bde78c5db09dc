package compose

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/mattn/go-shellwords"
)

// proxy is one Traefik with its configuration.
type proxy struct {
	s         *service // nil: it isn't in the project
	isCustom  bool     // its image may contain configuration files
	workdir   string
	env       map[string]text
	mounts    []proxyMount
	err       error    // why its configuration is unknown
	provider  *setting // the Docker or Swarm provider
	entries   []*entryPoint
	transport *setting   // the default serversTransport
	files     []*setting // of the file provider
	// defined has the middlewares, services, routers and TLS options, by keys such as "middlewares auth@file".
	defined map[string]*definition
}

// entryPoint is a port on which Traefik accepts requests.
type entryPoint struct {
	name      string
	settings  *setting
	isDefault bool
	hidden    string // why not everyone can reach it
	port      string // on the host
}

// traefikVersion returns the tag of Traefik's official image, and whether a service runs that image.
func (im *importer) traefikVersion(s *service) (tag string, ok bool) {
	image, _ := im.vars.resolve(scalar(s.node["image"]))
	image, _, _ = strings.Cut(image, "@")
	name, tag, _ := strings.Cut(path.Base(image), ":")
	return strings.TrimPrefix(tag, "v"), name == "traefik"
}

var traefikFlag = regexp.MustCompile(`(?i)--(providers\.(docker|swarm)|entrypoints\.[\w-]+\.address)\b`)

// isTraefik reports whether a service runs Traefik, also from an image of its own.
func (im *importer) isTraefik(s *service) bool {
	_, official := im.traefikVersion(s)
	return official || s.name == "traefik" && s.node["build"] != nil ||
		s.node["command"] != nil && traefikFlag.MatchString(fmt.Sprint(s.node["command"]))
}

// readProxy reads the static configuration of a Traefik in the project, and the files that it names.
func (im *importer) readProxy(s *service) *proxy {
	_, official := im.traefikVersion(s)
	p := &proxy{
		s: s, isCustom: !official || s.node["build"] != nil, mounts: im.proxyMounts(s),
		workdir: im.current(scalar(s.node["working_dir"])),
	}
	static, err := im.staticSettings(p)
	if p.err = err; err != nil {
		return p
	}
	for _, provider := range static.get("providers").all() {
		switch name := strings.ToLower(provider.name); {
		case !im.hasSection(provider), name == "providersthrottleduration", name == "precedence":
		case slices.Contains([]string{"docker", "swarm"}, name):
			if p.provider != nil && im.exposure(p.provider) != im.exposure(provider) {
				p.err = errors.New("its Docker and Swarm providers expose different services")
			}
			p.provider = provider
		case name == "file":
			p.files, err = im.fileProvider(p, provider)
			p.err = cmp.Or(p.err, err)
		default:
			p.err = fmt.Errorf("a part of it comes from the provider %s", provider.name)
		}
	}
	p.transport = static.get("serverstransport")
	im.entryPoints(p, static)
	return p
}

func (im *importer) exposure(provider *setting) string {
	return fmt.Sprint(im.isOn(provider.get("exposedbydefault"), true), im.settled(provider.get("constraints")))
}

// staticSettings returns the first source that Traefik finds: a file, flags, or the environment. It doesn't merge them
// (cmd/traefik/traefik.go, pkg/cli/loader_file.go).
func (im *importer) staticSettings(p *proxy) (*setting, error) {
	env, envErr := im.proxyEnvironment(p)
	flags, err := im.proxyFlags(p.s)
	if err != nil {
		return nil, err
	}
	named := im.settled(flags.get("configfile"))
	var files []string
	if named != "" {
		files = append(files, p.absolute(named))
	}
	for _, base := range []string{"/etc/traefik/traefik", "/traefik", "/root/.config/traefik", p.absolute("traefik")} {
		files = append(files, base+".toml", base+".yaml", base+".yml")
	}
	var unseen error // a file may be where the importer can't look
	if p.isCustom {
		unseen = errors.New("it may be in the image")
	}
	for i, file := range files {
		content, err := im.proxyFile(p, file)
		switch m := p.mountOf(file); {
		case err == nil:
			if flags.other("configfile") != "" {
				im.note(p.s.path, "its flags are ignored, as Traefik reads only %s", file)
			}
			return parseSettings(file, content, p.s.path)
		case m != nil && m.target == file, i == 0 && named != "":
			return nil, err
		case m != nil && m.source != "" && im.open(path.Join(m.source, file[len(m.target):])) != nil:
			return nil, err
		case m != nil && m.source == "":
			unseen = fmt.Errorf("%s isn't mounted from the project", m.target)
		}
	}
	static := flags
	if len(flags.children) == 0 {
		if static = env; envErr != nil {
			return nil, envErr
		}
	}
	if unseen != nil && static.get("providers") == nil {
		return nil, unseen
	}
	if unseen != nil {
		im.note(p.s.path, "orch assumes that no configuration file overrides Traefik's flags and environment, "+
			"although it can't check that: %v", unseen)
	}
	return static, nil
}

// proxyFlags reads Traefik's command line (github.com/traefik/paerser, flag/flagparser.go).
func (im *importer) proxyFlags(s *service) (*setting, error) {
	var words []string
	for _, key := range []string{"entrypoint", "command"} {
		if line, ok := s.node[key].(text); ok {
			split, err := shellwords.Parse(string(line))
			if err != nil {
				return nil, fmt.Errorf("its %s is invalid (%w)", key, err)
			}
			words = append(words, split...)
			continue
		}
		for _, w := range listOf(s.node[key]) {
			words = append(words, string(scalar(w)))
		}
	}
	flags, at := &setting{}, below(s.path, "command")
	for i := 0; i < len(words); i++ {
		name, value, hasValue := strings.Cut(words[i], "=")
		key, known := im.vars.resolve(text(name))
		switch {
		case known && len(flags.children) == 0 && (path.Base(key) == "traefik" || key == "/entrypoint.sh"):
			continue
		case !known || !strings.HasPrefix(key, "-") || strings.ContainsAny(key, "= "):
			return nil, fmt.Errorf("its command has %q, which isn't a flag", firstWord(im.vars.source(text(name))))
		case hasValue:
		case i+1 < len(words) && !strings.HasPrefix(im.current(text(words[i+1])), "-"):
			i++
			value = words[i]
		default:
			value = "true"
		}
		key = strings.TrimLeft(key, "-")
		if lower := strings.ToLower(key); strings.HasSuffix(lower, ".middlewares") && flags.get(lower) != nil {
			value = string(flags.get(lower).value) + "," + value // a list's flag may be repeated
		}
		flags.set(key, text(value), at)
	}
	return flags, nil
}

func firstWord(s string) string {
	word, _, _ := strings.Cut(strings.TrimSpace(s), " ")
	return word
}

// proxyEnvironment fills in p.env, and returns the settings in it. The error says that there may be more.
func (im *importer) proxyEnvironment(p *proxy) (_ *setting, incomplete error) {
	p.env = map[string]text{}
	for _, v := range listOf(p.s.node["env_file"]) {
		long, ok := v.(map[string]any)
		if ok {
			v = long["path"]
		}
		name := im.current(scalar(v))
		found := im.open(name)
		if found == nil || found.Dir {
			if long["required"] != false {
				incomplete = fmt.Errorf("%s is missing or can't be read", name)
			}
			continue
		}
		values := map[string]string{}
		_, err := im.project.ReadEnv(found.Files[0], string(scalar(long["format"])), values,
			func(name string) (string, bool) {
				value, ok := im.project.Values[name]
				return value, ok
			})
		incomplete = cmp.Or(incomplete, err)
		for name, value := range values {
			if !strings.ContainsFunc(value, IsUse) {
				p.env[name] = text(value)
			}
		}
	}
	at := below(p.s.path, "environment")
	for _, e := range im.pairs(at, p.s.node["environment"]) {
		if e.value != nil {
			p.env[e.name] = *e.value
		} else if value, ok := im.project.Values[e.name]; ok {
			p.env[e.name] = text(value)
		}
	}
	settings := &setting{}
	for _, name := range sortedKeys(p.env) {
		if key, ok := strings.CutPrefix(name, "TRAEFIK_"); ok {
			settings.set(strings.ReplaceAll(strings.ToLower(key), "_", "."), p.env[name], at)
		}
	}
	return settings, incomplete
}

// entryPoints fills in p.entries. Without any, Traefik has one named http (pkg/config/static/static_config.go). Routers
// that name none use those with asDefault, or else all but Traefik's own (cmd/traefik/traefik.go).
func (im *importer) entryPoints(p *proxy, static *setting) {
	if all := static.get("entrypoints").all(); len(all) == 0 || len(all) == 1 && all[0].name == "traefik" {
		static.set("entrypoints.http.address", ":80", p.s.path)
	}
	hasDefaults := false
	for _, s := range static.get("entrypoints").all() {
		hasDefaults = hasDefaults || im.isOn(s.get("asdefault"), false)
	}
	for _, s := range static.get("entrypoints").all() {
		address, protocol, _ := strings.Cut(im.settled(s.get("address")), "/")
		if strings.EqualFold(protocol, "udp") {
			continue
		}
		e := &entryPoint{name: s.name, settings: s}
		e.isDefault = s.name != "traefik" && (!hasDefaults || im.isOn(s.get("asdefault"), false))
		e.port, e.hidden = im.binding(p.s, address)
		p.entries = append(p.entries, e)
	}
}

// binding returns the host's port for an address of Traefik, or says why it isn't open on all of the host's addresses.
func (im *importer) binding(s *service, address string) (port, hidden string) {
	i := strings.LastIndex(address, ":")
	n, err := strconv.Atoi(address[i+1:])
	switch {
	case i < 0 || err != nil:
		return "", fmt.Sprintf("has the address %q, which orch can't read", address)
	case !isAnyAddress(address[:i]):
		return "", "listens only on " + address[:i]
	case im.current(scalar(s.node["network_mode"])) == "host":
		return address[i+1:], ""
	}
	hidden = "isn't published"
	for _, v := range listOf(s.node["ports"]) {
		long, ok := v.(map[string]any)
		if !ok {
			short, known := im.vars.resolve(scalar(v))
			if !known { // the variable may hold an address
				hidden = "may be published only on one address, depending on " + im.vars.source(scalar(v))
				continue
			}
			long = shortPort(text(short), true)
		}
		field := func(name string) string { return im.current(scalar(long[name])) }
		first, last, isRange := portRange(text(field("target")))
		switch {
		case strings.EqualFold(field("protocol"), "udp"):
		case field("target") != strconv.Itoa(n) && (!isRange || n < first || n > last):
		case isAnyAddress(field("host_ip")):
			return field("published"), ""
		default:
			hidden = "is published only on " + field("host_ip")
		}
	}
	return "", hidden
}

func isAnyAddress(ip string) bool {
	return ip == "" || ip == "0.0.0.0" || strings.Trim(ip, "[]") == "::"
}

// usualEntryPoint matches the names that Traefik's manual and most projects give to the public ports 80 and 443.
var usualEntryPoint = regexp.MustCompile(`(?i)^(?:(web|http|insecure|web[-_]?insecure|80)|` +
	`(web[-_]?secured?|https|secure|443))$`)

// assumedEntryPoint returns an entry point of a Traefik that isn't in the project. "" stands for the default ones.
func assumedEntryPoint(name string) *entryPoint {
	e := &entryPoint{name: name, settings: &setting{}}
	switch m := usualEntryPoint.FindStringSubmatch(name); {
	case name == "":
	case m == nil:
		e.hidden = "isn't defined in the project and may be private or protected"
	case m[2] != "":
		e.settings.set("http.tls", "true", nil)
	}
	return e
}
