package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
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
	s         *Service // nil: it isn't in the project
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

// readProxy reads the static configuration of a Traefik in the project, and the files that it names.
func (im *Project) readProxy(s *Service) *proxy {
	p := &proxy{Container: s.Proxy(), s: s}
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

func (im *Project) exposure(provider *setting) string {
	return fmt.Sprint(im.isOn(provider.get("exposedbydefault"), true), im.settled(provider.get("constraints")))
}

// staticSettings returns the first source that Traefik finds: a file, flags, or the environment. It doesn't merge them
// (cmd/traefik/traefik.go, pkg/cli/loader_file.go).
func (im *Project) staticSettings(p *proxy) (*setting, error) {
	flags, err := im.proxyFlags(p)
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
	if p.IsCustom {
		unseen = errors.New("it may be in the image")
	}
	for i, file := range files {
		content, err := im.proxyFile(p, file)
		switch m := p.mountOf(file); {
		case err == nil:
			if flags.other("configfile") != "" {
				im.Note(p.s.At, "its flags are ignored, as Traefik reads only %s", file)
			}
			return im.parseSettings(file, content, p.s.At)
		case m != nil && m.Target == file, i == 0 && named != "":
			return nil, err
		case m != nil && m.Source != "" && im.Open(path.Join(m.Source, file[len(m.Target):])) != nil:
			return nil, err
		case m != nil && m.Source == "":
			unseen = fmt.Errorf("%s isn't mounted from the project", m.Target)
		}
	}
	static := flags
	if len(flags.children) == 0 {
		if p.EnvErr != nil {
			return nil, p.EnvErr
		}
		for _, name := range slices.Sorted(maps.Keys(p.Env)) {
			if key, ok := strings.CutPrefix(name, "TRAEFIK_"); ok {
				static.set(strings.ReplaceAll(strings.ToLower(key), "_", "."), p.Env[name], p.s.below("environment"))
			}
		}
	}
	if unseen != nil && static.get("providers") == nil {
		return nil, unseen
	}
	if unseen != nil {
		im.Note(p.s.At, "orch assumes that no configuration file overrides Traefik's flags and environment, "+
			"although it can't check that: %v", unseen)
	}
	return static, nil
}

// proxyFlags reads Traefik's command line (github.com/traefik/paerser, flag/flagparser.go).
func (im *Project) proxyFlags(p *proxy) (*setting, error) {
	if p.CommandErr != nil {
		return nil, p.CommandErr
	}
	flags, words, at := &setting{}, p.Command, p.s.below("command")
	for i := 0; i < len(words); i++ {
		name, value, hasValue := strings.Cut(words[i], "=")
		key, known := im.Resolve(name)
		switch {
		case known && len(flags.children) == 0 && (path.Base(key) == "traefik" || key == "/entrypoint.sh"):
			continue
		case !known || !strings.HasPrefix(key, "-") || strings.ContainsAny(key, "= "):
			return nil, fmt.Errorf("its command has %q, which isn't a flag", firstWord(im.Source(name)))
		case hasValue:
		case i+1 < len(words) && !strings.HasPrefix(im.current(words[i+1]), "-"):
			i++
			value = words[i]
		default:
			value = "true"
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
	if all := static.get("entrypoints").all(); len(all) == 0 || len(all) == 1 && all[0].name == "traefik" {
		static.set("entrypoints.http.address", ":80", p.s.At)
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
		e.port, e.hidden = p.Binding(address)
		p.entries = append(p.entries, e)
	}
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
