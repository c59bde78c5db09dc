package restic

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"orch/internal/textfile"
)

// ParseKeyFile is like ReadKeyFile for the file's content. Only the key is required. Errors never quote the file.
func ParseKeyFile(b []byte) (KeyFile, error) {
	b, err := textfile.Decode(b)
	if err != nil {
		return KeyFile{}, err
	}
	if bytes.HasPrefix(b, []byte(`{\rtf`)) {
		return KeyFile{}, errors.New("it is rich text (RTF): save it as plain text")
	}
	var f KeyFile
	var ca, sshKey string
	p := keyFileParser{
		file:   &f,
		blocks: map[string]*string{"ca": &ca, "ssh-key": &sshKey, "host-keys": &f.Access.HostKeys},
		fields: map[string]*string{
			"cluster": &f.Cluster, "cluster-id": &f.ClusterID, "target": &f.Target, "url": &f.URL, "key": &f.Key,
		},
	}
	for i, raw := range strings.Split(string(b), "\n") {
		if err := p.parseLine(i+1, raw); err != nil {
			return KeyFile{}, err
		}
	}
	switch {
	case f.Key == "" && bytes.Contains(b, []byte(" key: "+keyPrefix)):
		return KeyFile{}, errors.New(`it has lost its line breaks: put "key:" and each other field on its own line`)
	case f.Key == "":
		return KeyFile{}, errors.New(`it has no line that starts with "key:"`)
	}
	if ca != "" {
		f.Access.CA = []byte(ca)
	}
	if sshKey != "" {
		f.Access.SSHKey = []byte(sshKey)
	}
	f.Key = normalizeKey(f.Key)
	if err := CheckKey(f.Key); err != nil {
		return KeyFile{}, err
	}
	return f, nil
}

type keyFileParser struct {
	file   *KeyFile
	fields map[string]*string // where values of one line go, by name
	blocks map[string]*string // where values of several lines go, by name
	block  *string            // the one that the next lines belong to, or nil
}

func (p *keyFileParser) parseLine(number int, raw string) error {
	line := strings.TrimSpace(raw)
	if line == "" || line[0] == '#' || isDocumentMarker(line) {
		return nil
	}
	name, value := p.splitLine(raw)
	variable := strings.ToUpper(name)
	switch {
	case p.blocks[name] != nil && value == "":
		p.block = p.blocks[name]
	case p.fields[name] != nil:
		if *p.fields[name] != "" {
			return fmt.Errorf("line %d: %q appears twice", number, name)
		}
		*p.fields[name] = value
		p.block = nil
	case variable == AccessKeyID || variable == SecretAccessKey || variable == Region:
		if p.file.Access.Env == nil {
			p.file.Access.Env = map[string]string{}
		}
		p.file.Access.Env[variable] = value
		p.block = nil
	case p.block != nil:
		if typesetBoundary.MatchString(line) {
			return fmt.Errorf("line %d: an editor has replaced hyphens with dashes: the line must start "+
				"and end with 5 hyphens", number)
		}
		*p.block += strings.ReplaceAll(line, "\u00a0", " ") + "\n" // Pasted text may have no-break spaces.
	case p.file.Key == "" && strings.HasPrefix(normalizeKey(line), keyPrefix+"-"): // the key without its name
		p.file.Key = line
	default:
		return fmt.Errorf("line %d doesn't belong in a file from `orch backup target add`", number)
	}
	return nil
}

// splitLine returns the parts of "name: value # comment".
func (p *keyFileParser) splitLine(raw string) (name, value string) {
	name, value, _ = strings.Cut(strings.TrimSpace(raw), ":")
	// Case doesn't matter, except inside a block: the text around a certificate may have "URL:" or "CA:".
	isInBlock := p.block != nil && strings.HasPrefix(raw, " ")
	if !isInBlock {
		name = strings.ToLower(strings.TrimSpace(name))
	}
	value = strings.TrimSpace(value)
	if name == "url" || strings.ToUpper(name) == SecretAccessKey { // These may contain " #".
		return name, value
	}
	return name, trailingComment.ReplaceAllString(value, "")
}

// isDocumentMarker reports whether a line starts or ends a YAML document, or a block of code in Markdown.
func isDocumentMarker(line string) bool {
	return line == "---" || line == "..." || strings.HasPrefix(line, "```")
}
