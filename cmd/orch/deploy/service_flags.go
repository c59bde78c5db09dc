package deploy

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/builtins"
	"orch/internal/sizelimit"
	"orch/playbooks/compose"
)

// serviceFlags are the flags with which Docker describes a service or a container.
type serviceFlags struct {
	env, envFiles, publish, mounts, volumes, constraints, networks, secrets, configs, labels, capAdd, capDrop []string

	hostname, user, workdir, entrypoint, limitCPU, limitMemory, reserveCPU, reserveMemory string
	readOnly, init                                                                        bool
}

// add adds the flags to a command.
func (f *serviceFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SetInterspersed(false) // what follows the image is its command
	flags.StringArrayVarP(&f.env, "env", "e", nil, "set a `variable`, NAME=VALUE; NAME alone copies it from this shell")
	flags.StringArrayVar(&f.envFiles, "env-file", nil, "read variables from this `file`")
	flags.StringArrayVarP(&f.publish, "publish", "p", nil, "publish a `port` on all nodes: 8080:80, or 53:53/udp")
	flags.StringArrayVar(&f.mounts, "mount", nil,
		"mount a volume or a folder: `type=volume,source=data,target=/data`")
	flags.StringArrayVarP(&f.volumes, "volume", "v", nil, "short form of --mount: `data:/data`, or /srv/www:/www:ro")
	flags.StringArrayVar(&f.constraints, "constraint", nil, "run only on nodes that match: `node.labels.disk==ssd`")
	flags.StringArrayVar(&f.networks, "network", nil,
		"join a `network`: another stack's (STACK/NETWORK) or a Docker network")
	flags.StringArrayVar(&f.secrets, "secret", nil, "mount a `secret` created with `orch secret create`")
	flags.StringArrayVar(&f.configs, "config", nil,
		"mount a copy of a file: `source=nginx.conf,target=/etc/nginx/nginx.conf`")
	flags.StringArrayVarP(&f.labels, "label", "l", nil, "set a `label`, NAME=VALUE")
	flags.StringArrayVar(&f.capAdd, "cap-add", nil, "add a Linux `capability`")
	flags.StringArrayVar(&f.capDrop, "cap-drop", nil, "drop a Linux `capability`")
	flags.StringVar(&f.hostname, "hostname", "", "host `name` of the container")
	flags.StringVarP(&f.user, "user", "u", "", "`user` to run as, UID or name, and :GROUP")
	flags.StringVarP(&f.workdir, "workdir", "w", "", "`folder` to run in")
	flags.StringVar(&f.entrypoint, "entrypoint", "", "`command` that replaces the image's entrypoint")
	flags.StringVar(&f.limitCPU, "limit-cpu", "", "maximum `number` of CPUs per task, such as 0.5")
	flags.StringVar(&f.limitMemory, "limit-memory", "", "maximum `bytes` of memory per task, such as 512M")
	flags.StringVar(&f.reserveCPU, "reserve-cpu", "", "`number` of CPUs to reserve per task")
	flags.StringVar(&f.reserveMemory, "reserve-memory", "", "`bytes` of memory to reserve per task")
	flags.BoolVar(&f.readOnly, "read-only", false, "mount the image read-only")
	flags.BoolVar(&f.init, "init", false, "run an init process in the container, which reaps zombie processes")
}

// object is a part of a Compose project.
type object = map[string]any

// project returns a Compose project with one service. deploy is what Compose has under that key.
func (f *serviceFlags) project(stack, service string, command []string, deploy object) (*compose.Project, error) {
	s, err := f.service(command, deploy)
	if err != nil {
		return nil, err
	}
	configs := configFiles{declared: object{}, contents: map[string][]byte{}}
	if s["configs"], err = each(f.configs, configs.add); err != nil {
		return nil, err
	}
	model := object{
		"services": object{service: s}, "networks": external(f.networks), "secrets": external(f.secrets),
		"volumes": namedVolumes(s["volumes"].([]any)), "configs": configs.declared,
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	return &compose.Project{
		Name: stack, Dir: dir, Files: []string{"the command line"}, Model: model, Swarm: true,
		Open: func(file string) *compose.Found { return openFile(file, configs.contents) },
	}, nil
}

// service returns the project's service, without its configs. command starts with the image.
func (f *serviceFlags) service(command []string, deploy object) (object, error) {
	s := object{"image": command[0], "deploy": deploy}
	list := func(key string, all []string) {
		if len(all) > 0 {
			s[key] = texts(all)
		}
	}
	text := func(key, value string) {
		if value != "" {
			s[key] = value
		}
	}
	env, err := f.environment()
	if err != nil {
		return nil, err
	}
	list("environment", env)
	list("labels", f.labels)
	list("cap_add", f.capAdd)
	list("cap_drop", f.capDrop)
	list("command", command[1:])
	text("hostname", f.hostname)
	text("user", f.user)
	text("working_dir", f.workdir)
	list("entrypoint", strings.Fields(f.entrypoint))
	s["read_only"], s["init"] = f.readOnly, f.init
	if len(f.constraints) > 0 {
		deploy["placement"] = object{"constraints": texts(f.constraints)}
	}
	if r := f.resources(); len(r) > 0 {
		deploy["resources"] = r
	}
	ports, err := each(f.publish, publishedPort)
	if err != nil {
		return nil, err
	}
	s["ports"] = ports
	mounts, err := each(f.mounts, mount)
	if err != nil {
		return nil, err
	}
	short, err := each(f.volumes, volume)
	if err != nil {
		return nil, err
	}
	s["volumes"] = append(mounts, short...)
	list("networks", f.networks)
	list("secrets", f.secrets)
	return s, nil
}

// configFiles collects the files that --config names.
type configFiles struct {
	declared object            // the project's top-level configs
	contents map[string][]byte // by path
}

// add reads and declares the file of one --config, and returns the service's reference to it.
func (f configFiles) add(text string) (object, error) {
	c, err := pairs(text)
	if err != nil {
		return nil, err
	}
	file, _ := c["source"].(string)
	if file == "" || c["target"] == nil {
		return nil, fmt.Errorf("--config %s: write source=FILE,target=/path/in/the/container", text)
	}
	if f.contents[file], err = configLimit.ReadFile(file); err != nil {
		return nil, fmt.Errorf("--config %s: %w", text, err)
	}
	name := f.nameFor(file)
	f.declared[name] = object{"file": file}
	c["source"] = name
	return c, nil
}

// nameFor names the config of a file that has been read. Different files with one base name, such as a/app.conf and
// b/app.conf, are numbered, or both mounts would get the last one.
func (f configFiles) nameFor(file string) string {
	base := path.Base(filepath.ToSlash(file))
	name := base
	for n := 2; ; n++ {
		other, isTaken := f.declared[name].(object)
		if !isTaken || bytes.Equal(f.contents[other["file"].(string)], f.contents[file]) {
			return name
		}
		name = fmt.Sprintf("%s-%d", base, n)
	}
}

// environment returns the variables of the flags, NAME=VALUE; later ones win.
func (f *serviceFlags) environment() (all []string, err error) {
	lines := []string{}
	for _, file := range f.envFiles {
		text, err := sizelimit.Text.ReadText(file)
		if err != nil {
			return nil, fmt.Errorf("cannot read the variables: %w", err)
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") {
				lines = append(lines, line)
			}
		}
	}
	for _, line := range append(lines, f.env...) {
		// As with Docker, a name alone copies the shell's variable, and is dropped if there is none.
		if strings.Contains(line, "=") {
			all = append(all, line)
		} else if value, isSet := os.LookupEnv(line); isSet {
			all = append(all, line+"="+value)
		}
	}
	return all, nil
}

func (f *serviceFlags) resources() object {
	out := object{}
	for key, values := range map[string][2]string{
		"limits": {f.limitCPU, f.limitMemory}, "reservations": {f.reserveCPU, f.reserveMemory},
	} {
		some := object{}
		if values[0] != "" {
			some["cpus"] = values[0]
		}
		if values[1] != "" {
			some["memory"] = values[1]
		}
		if len(some) > 0 {
			out[key] = some
		}
	}
	return out
}

// publishedPort reads 80, 8080:80, 53:53/udp, or published=8080,target=80,protocol=tcp,mode=host.
func publishedPort(text string) (object, error) {
	if strings.Contains(text, "=") {
		return pairs(text)
	}
	ports, protocol, _ := strings.Cut(text, "/")
	published, target, both := strings.Cut(ports, ":")
	if !both {
		target = published
	}
	if strings.Contains(target, ":") {
		return nil, fmt.Errorf("--publish %s: nodes listen on all their addresses: leave the address out", text)
	}
	out := object{"target": target, "published": published}
	if protocol != "" {
		out["protocol"] = protocol
	}
	return out, nil
}

// mount reads type=volume,source=data,target=/data,readonly.
func mount(text string) (object, error) {
	out, err := pairs(text)
	if err != nil {
		return nil, err
	}
	for _, alias := range [][2]string{
		{"src", "source"}, {"dst", "target"}, {"destination", "target"}, {"readonly", "read_only"}, {"ro", "read_only"},
	} {
		if v, ok := out[alias[0]]; ok {
			delete(out, alias[0])
			out[alias[1]] = v
		}
	}
	if out["type"] == nil {
		out["type"] = "volume"
	}
	if out["target"] == nil {
		return nil, fmt.Errorf("--mount %s: target is missing: the path in the container", text)
	}
	if out["type"] == "volume" && out["source"] == true { // pairs has read it as an option without a value
		return nil, fmt.Errorf("--mount %s: source needs the name of a volume, such as source=data", text)
	}
	return out, nil
}

// volume reads data:/data[:ro].
func volume(text string) (object, error) {
	parts := strings.Split(text, ":")
	hasMode := len(parts) == 3 && (parts[2] == "ro" || parts[2] == "rw")
	if len(parts) != 2 && !hasMode {
		return nil, fmt.Errorf("--volume %s: write VOLUME:/path or /folder:/path, and :ro to mount it read-only", text)
	}
	out := object{"type": "volume", "source": parts[0], "target": parts[1]}
	if strings.ContainsAny(parts[0], "/.~") {
		out["type"] = "bind"
	}
	if hasMode && parts[2] == "ro" {
		out["read_only"] = true
	}
	return out, nil
}

// pairs reads name=value,flag.
func pairs(text string) (object, error) {
	out := object{}
	for _, part := range strings.Split(text, ",") {
		name, value, ok := strings.Cut(part, "=")
		switch {
		case name == "":
			return nil, fmt.Errorf("%q: write NAME=VALUE,NAME=VALUE", text)
		case ok && (name == "source" || name == "src"): // a name, even if it reads like a boolean
			out[name] = value
		case !ok || value == "true":
			out[name] = true
		case value != "false": // an option that is off is left out
			out[name] = value
		}
	}
	return out, nil
}

func each(all []string, read func(string) (object, error)) ([]any, error) {
	out := []any{}
	for _, text := range all {
		one, err := read(text)
		if err != nil {
			return nil, err
		}
		out = append(out, one)
	}
	return out, nil
}

// external declares objects that exist already.
func external(names []string) object {
	out := object{}
	for _, name := range names {
		out[name] = object{"external": true, "name": name}
	}
	return out
}

func namedVolumes(mounts []any) object {
	out := object{}
	for _, m := range mounts {
		if m, _ := m.(object); m["type"] == "volume" && m["source"] != nil {
			out[m["source"].(string)] = object{}
		}
	}
	return out
}

func texts(all []string) []any {
	out := make([]any, len(all))
	for i, s := range all {
		out[i] = s
	}
	return out
}

var configLimit = sizelimit.Limit{Max: builtins.MaxContent, Hint: "put large files into a volume or the image"}

// openFile returns a file for a config, by its path from the current folder. contents has those that were read already.
func openFile(file string, contents map[string][]byte) *compose.Found {
	content, ok := contents[file]
	if !ok {
		var err error
		if content, err = sizelimit.Text.ReadFile(file); err != nil {
			return nil
		}
	}
	return &compose.Found{Files: []compose.File{{Path: filepath.ToSlash(file), Content: content}}}
}
