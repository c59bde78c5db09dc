package compose

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"
)

// envFiles are the files of variables that services read.
type envFiles struct {
	readers map[string][]string // the services that name a file
	shared  map[string]*object  // dicts, by the file and what it gave
}

// envFileOf returns the path of an element of env_file, and its other keys.
func envFileOf(x any) (file string, options map[string]any) {
	if m, ok := x.(map[string]any); ok {
		return string(scalar(m["path"])), m
	}
	return string(scalar(x)), nil
}

// readEnvFiles returns a dict for each env_file of a service. The playbook has the variables itself, as its bundle must
// not contain a file with secrets. own is the service's environment, which the files may refer to.
func (im *importer) readEnvFiles(s *service, own []pair) (all sum) {
	files := listOf(s.keys["env_file"])
	if len(files) == 0 || im.project.ReadEnv == nil {
		return nil
	}
	if im.envFiles.readers == nil {
		im.findEnvFileReaders()
	}
	environment := im.valuesForEnvFiles(own)
	lookup := func(name string) (string, bool) { return im.lookUpForEnvFile(s, environment, name) }
	values := maps.Clone(environment) // each file adds its variables, so that later files can refer to them
	for i, x := range files {
		at := below(below(s.path, "env_file"), strconv.Itoa(i))
		name, options := envFileOf(x)
		f, ok := im.openEnvFile(at, name, options)
		if !ok {
			continue
		}
		env, err := im.project.ReadEnv(f, string(scalar(options["format"])), values, lookup)
		if err != nil {
			im.problem(at, "%s: %v", name, err)
			continue
		}
		for _, u := range env.Substituted {
			u.Place.File = path.Clean(u.Place.File)
			im.recordSubstitution(u)
		}
		if len(env.Names) > 0 {
			all = append(all, im.envDict(s, at, name, env, values))
		}
	}
	return all
}

func (im *importer) findEnvFileReaders() {
	im.envFiles = envFiles{readers: map[string][]string{}, shared: map[string]*object{}}
	for _, s := range im.services {
		for _, x := range listOf(s.keys["env_file"]) {
			file, _ := envFileOf(x)
			im.envFiles.readers[file] = append(im.envFiles.readers[file], s.nameInStack)
		}
	}
}

// valuesForEnvFiles returns the current values of a service's own variables. Secrets stay uses, so that a file that
// refers to one doesn't reveal it.
func (im *importer) valuesForEnvFiles(own []pair) map[string]string {
	values := map[string]string{}
	for _, p := range own {
		if p.value == nil {
			continue
		}
		values[p.name] = im.vars.replace(*p.value, func(u use, placeholder string) string {
			if u.v.secret != nil {
				return placeholder
			}
			return u.value()
		})
	}
	return values
}

// lookUpForEnvFile returns the value of a variable that an env_file uses. As in compose-go's resolveEnvironment, the
// project's variables win over the service's environment.
func (im *importer) lookUpForEnvFile(s *service, environment map[string]string, name string) (string, bool) {
	value, inProject := im.project.Values[name]
	if own, inService := environment[name]; inService && !inProject {
		return own, true
	}
	if t, isSecret := im.secretVariable(name, nil, im.place(below(s.path, "env_file"))); isSecret {
		return string(t), true
	}
	return value, inProject
}

// openEnvFile returns an env_file, or reports why it can't be used.
func (im *importer) openEnvFile(at []string, name string, options map[string]any) (File, bool) {
	found := im.open(im.expandHome(name))
	isOptional := options["required"] == false || options["required"] == text("false")
	isTooLarge := found != nil && found.TooLarge != nil
	switch {
	case found == nil && isOptional:
		return File{}, false
	case isTooLarge && im.options.Deploy:
		im.problem(at, "%v", found.TooLarge)
	case isTooLarge:
		im.todo(at, "%v", found.TooLarge)
	case found == nil || found.Dir:
		im.reportMissing(at, name, "add its variables to env")
	case bytes.ContainsFunc(found.Files[0].Content, IsUse): // they would be taken for uses of variables
		im.problem(at, "%s contains characters for private use", name)
	default:
		return found.Files[0], true
	}
	return File{}, false
}

// envDict returns the variables that a file has set, or the name of the dict with them if other services share it.
func (im *importer) envDict(s *service, at []string, file string, env *Env, values map[string]string) node {
	readers := im.envFiles.readers[file]
	if len(readers) < 2 {
		return im.envFileEntries(s, s.site(""), at, env, values)
	}
	// A file may refer to a service's environment, so services only share a dict if they get the same values.
	var key strings.Builder
	fmt.Fprintln(&key, file, im.isVerbatim(at))
	for _, name := range env.Names {
		fmt.Fprintf(&key, "%q=%q", name, values[name])
	}
	o := im.envFiles.shared[key.String()]
	if o == nil {
		site := envSite{scope: strings.Trim(strings.ReplaceAll(inBundle(file), "/", "-"), "."), services: readers}
		o = &object{at: im.place(at), comments: []string{"From " + file + "."}}
		im.declare(o, envName(file), "env", im.envFileEntries(s, site, at, env, values))
		im.envFiles.shared[key.String()] = o
	}
	return word(o.ident)
}

// envFileEntries translates the variables that a file has set.
func (im *importer) envFileEntries(s *service, site envSite, at []string, env *Env, values map[string]string) dict {
	containsSecret := map[string]bool{}
	im.vars.derive(env.Substituted, containsSecret)
	var all []pair
	for _, name := range env.Names {
		p := pair{name: name, path: at}
		value := values[name]
		plain := im.valueOf(text(value))
		projectValue, inProject := im.project.Values[name]
		switch {
		case inProject && projectValue == plain && im.vars.byName[name] != nil:
			p.value = nil // as with `env_file: .env`; a name alone gets the param or secret that the project has
		case containsSecret[name]:
			site.key = name
			p.value = new(im.secretText(im.literalSecretAt(site, name, plain, im.place(at))))
		case isSecretName(name):
			p.value = new(im.fillTemplates(value, at)) // envEntries makes a secret of the whole value
		default:
			p.value = new(im.hideKnownPasswords(im.fillTemplates(value, at)))
		}
		all = append(all, p)
	}
	return im.envEntries(s, site, all)
}

// envName returns a name for the variables in a file, such as production_env for .env.production.
func envName(file string) string {
	var words []string
	separates := func(r rune) bool { return strings.ContainsRune(".-_", r) }
	for _, w := range strings.FieldsFunc(path.Base(file), separates) {
		if w != "env" {
			words = append(words, w)
		}
	}
	if len(words) == 0 {
		words = []string{"shared"}
	}
	return strings.Join(words, "_") + "_env"
}
