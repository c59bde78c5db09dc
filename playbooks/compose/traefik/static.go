package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// Container is the container of a Traefik in the project.
type Container struct {
	IsCustom           bool // its image may contain configuration files
	Workdir            string
	Mounts             []Mount
	Command            []string // with its entrypoint
	Env                map[string]string
	CommandErr, EnvErr error // why Command is unknown, and why Env may be incomplete
	// Binding returns the host's port for an address, or says why that isn't open on all of the host's addresses.
	Binding func(address string) (port, hidden string)
}

// proxy is one Traefik with its configuration.
type proxy struct {
	*Container
	service   *Service // nil: it isn't in the project
	err       error    // why its configuration is unknown
	provider  *setting // the Docker or Swarm provider
	entries   []*entryPoint
	transport *setting   // the default serversTransport
	files     []*setting // of the file provider
	// defined has the middlewares, services, routers and TLS options, by keys such as "http.middlewares auth@file".
	defined map[string]*definition
}

func (p *proxy) isInProject() bool { return p.service != nil }

func (p *proxy) hasKnownConfig() bool { return p.isInProject() && p.err == nil }

// entryPoint is a port on which Traefik accepts requests.
type entryPoint struct {
	name      string
	settings  *setting
	isDefault bool
	hidden    string // why not everyone can reach it
	port      string // on the host
}

// readProxy reads the static configuration of a Traefik in the project, and the files that it names.
func (im *Project) readProxy(s *Service) *proxy {
	p := &proxy{Container: s.Proxy(), service: s}
	static, err := im.staticSettings(p)
	if err != nil {
		p.err = err
		return p
	}
	for _, provider := range static.get("providers").all() {
		switch name := strings.ToLower(provider.name); {
		case !im.hasSection(provider):
			continue // it is turned off
		case name == "providersthrottleduration", name == "precedence":
			continue // these are options for all providers
		case slices.Contains([]string{"docker", "swarm"}, name):
			// Only one provider is recorded. It can stand for both if they select the same containers.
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

// exposure returns a string that is equal for providers that serve the same containers.
func (im *Project) exposure(provider *setting) string {
	return fmt.Sprint(im.isExposedByDefault(provider), im.fixedValue(provider.get("constraints")))
}

// isExposedByDefault reports whether a provider serves containers without the label traefik.enable.
func (im *Project) isExposedByDefault(provider *setting) bool {
	option := provider.get("exposedbydefault")
	return option == nil || im.isOn(option)
}

// staticSettings returns the first source that Traefik finds: a file, flags, or the environment. It doesn't merge them
// (cmd/traefik/traefik.go, pkg/cli/loader_file.go).
func (im *Project) staticSettings(p *proxy) (*setting, error) {
	flags, err := im.proxyFlags(p)
	if err != nil {
		return nil, err
	}
	named := im.fixedValue(flags.get("configfile"))
	var unseen error // why a file may be where the importer can't look
	if p.IsCustom {
		unseen = errors.New("it may be in the image")
	}
	for _, file := range p.staticFiles(named) {
		content, err := im.proxyFile(p, file)
		if err == nil {
			return im.parseSettings(file, content, p.service.At)
		}
		// Traefik is meant to read this file, so the next source would give the wrong configuration.
		if named != "" || im.isMounted(p, file) {
			return nil, err
		}
		if m := p.mountOf(file); m != nil && m.Source == "" { // such as a volume, or /etc/traefik of the host
			unseen = fmt.Errorf("%s isn't mounted from the project", m.Target)
		}
	}
	return im.settingsWithoutFile(p, flags, unseen)
}

// settingsWithoutFile returns Traefik's flags or, if it has none, its environment. unseen says why there may be a
// configuration file that the importer can't see, and is nil if there can't be one.
func (im *Project) settingsWithoutFile(p *proxy, flags *setting, unseen error) (*setting, error) {
	static := flags
	if len(flags.children) == 0 {
		if p.EnvErr != nil {
			return nil, p.EnvErr
		}
		static = p.envSettings()
	}
	// Traefik serves nothing without a provider, so the real configuration must be in the unseen file.
	if unseen != nil && static.get("providers") == nil {
		return nil, unseen
	}
	if unseen != nil {
		im.Note(p.service.At, "orch assumes that no configuration file overrides Traefik's flags and environment, "+
			"although it can't check that: %v", unseen)
	}
	return static, nil
}

// staticFiles returns the file that --configFile names, or else those that Traefik looks for, in its order.
func (p *proxy) staticFiles(named string) (files []string) {
	if named != "" {
		return []string{p.absolute(named)}
	}
	for _, base := range []string{"/etc/traefik/traefik", "/traefik", "/root/.config/traefik", p.absolute("traefik")} {
		files = append(files, base+".toml", base+".yaml", base+".yml")
	}
	return files
}

// isMounted reports whether a file in Traefik's container is a mount, or exists in a mounted folder of the project.
func (im *Project) isMounted(p *proxy, file string) bool {
	m := p.mountOf(file)
	if m == nil {
		return false
	}
	if m.Target == file {
		return true
	}
	return m.Source != "" && im.Open(path.Join(m.Source, file[len(m.Target):])) != nil
}

// envSettings reads variables such as TRAEFIK_PROVIDERS_DOCKER.
func (p *proxy) envSettings() *setting {
	static := &setting{}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		if key, ok := strings.CutPrefix(name, "TRAEFIK_"); ok {
			static.set(strings.ReplaceAll(strings.ToLower(key), "_", "."), p.Env[name], p.service.below("environment"))
		}
	}
	return static
}

// proxyFlags reads Traefik's command line (github.com/traefik/paerser, flag/flagparser.go).
func (im *Project) proxyFlags(p *proxy) (*setting, error) {
	if p.CommandErr != nil {
		return nil, p.CommandErr
	}
	flags := &setting{}
	words := p.Command
	at := p.service.below("command")
	for i := 0; i < len(words); i++ {
		name, value, hasValue := strings.Cut(words[i], "=")
		key, known := im.Resolve(name)
		isProgram := path.Base(key) == "traefik" || key == "/entrypoint.sh"
		if known && isProgram && len(flags.children) == 0 {
			continue // the image's entrypoint and the program's name come before the flags
		}
		if !known || !strings.HasPrefix(key, "-") || strings.ContainsAny(key, "= ") {
			return nil, fmt.Errorf("its command has %q, which isn't a flag", firstWord(im.Source(name)))
		}
		if !hasValue { // it is a switch, unless the next word is its value
			value = "true"
			if i+1 < len(words) && !strings.HasPrefix(im.current(words[i+1]), "-") {
				i++
				value = words[i]
			}
		}
		key = strings.TrimLeft(key, "-")
		if lower := strings.ToLower(key); strings.HasSuffix(lower, ".middlewares") && flags.get(lower) != nil {
			value = flags.get(lower).value + "," + value // a list's flag may be repeated
		}
		flags.set(key, value, at)
	}
	return flags, nil
}

func firstWord(s string) string {
	word, _, _ := strings.Cut(strings.TrimSpace(s), " ")
	return word
}

// entryPoints fills in p.entries. Without any, Traefik has one named http (pkg/config/static/static_config.go). Routers
// that name none use those with asDefault, or else all but Traefik's own (cmd/traefik/traefik.go).
func (im *Project) entryPoints(p *proxy, static *setting) {
	declared := static.get("entrypoints").all()
	hasOnlyInternal := len(declared) == 1 && declared[0].name == "traefik"
	if len(declared) == 0 || hasOnlyInternal {
		static.set("entrypoints.http.address", ":80", p.service.At)
	}
	hasDefaults := false
	for _, s := range static.get("entrypoints").all() {
		hasDefaults = hasDefaults || im.isOn(s.get("asdefault"))
	}
	for _, s := range static.get("entrypoints").all() {
		address, protocol, _ := strings.Cut(im.fixedValue(s.get("address")), "/")
		if strings.EqualFold(protocol, "udp") {
			continue // HTTP routers only use TCP entry points
		}
		e := &entryPoint{name: s.name, settings: s}
		e.isDefault = s.name != "traefik" && (!hasDefaults || im.isOn(s.get("asdefault")))
		e.port, e.hidden = p.Binding(address)
		p.entries = append(p.entries, e)
	}
}

// These match the names that Traefik's manual and most projects give to the public ports 80 and 443.
var (
	usualHTTPEntryPoint  = lazyregexp.New(`(?i)^(web|http|insecure|web[-_]?insecure|80)$`)
	usualHTTPSEntryPoint = lazyregexp.New(`(?i)^(web[-_]?secured?|https|secure|443)$`)
)

// assumedEntryPoint returns an entry point of a Traefik that isn't in the project. "" stands for the default ones.
// Only its name is known. An unusual one, such as "vpn", counts as hidden, so that no private service becomes public.
func assumedEntryPoint(name string) *entryPoint {
	e := &entryPoint{name: name, settings: &setting{}}
	if usualHTTPSEntryPoint.MatchString(name) {
		e.settings.set("http.tls", "true", nil)
	} else if name != "" && !usualHTTPEntryPoint.MatchString(name) {
		e.hidden = "isn't defined in the project and may be private or protected"
	}
	return e
}
