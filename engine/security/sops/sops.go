package sops

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"orch/internal/lazyregexp"
)

// SOPS encrypts each value of a document with one data key, and that key for each recipient. Its own library would
// bring the clients of all clouds along. A value is authenticated together with its path. The MAC over all values isn't
// checked: whoever can change the file can replace it as well, as the recipient is public.

// document is a file of SOPS.
type document struct {
	values       map[string]value // by path: "db.password"
	dataKeys     []string         // the data key, encrypted with age for each recipient
	hasKeyGroups bool             // the data key is split among key groups, so no single recipient can read it
}

type value struct {
	text string
	path string // as it is authenticated: "db:password:"
}

var ciphertext = lazyregexp.New(`^ENC\[AES256_GCM,data:([^,]*),iv:([^,]+),tag:([^,]+),type:(\w+)\]$`)

func (k Key) decryptSOPS(file []byte, path string) ([]byte, error) {
	d, isSOPS := parse(file)
	v, found := d.values[path]
	switch {
	case !isSOPS:
		return nil, errors.New("it is not a file of SOPS in YAML, JSON or dotenv")
	case d.hasKeyGroups:
		return nil, errors.New("it has several key groups, and a stack has one key: use from_command")
	case !found:
		return nil, fmt.Errorf("it has no value %q, only %s", path,
			strings.Join(slices.Sorted(maps.Keys(d.values)), ", "))
	case !ciphertext.MatchString(v.text):
		return nil, fmt.Errorf("its value %q is empty or not encrypted", path)
	}
	// The data keys that this key can't decrypt are for other recipients.
	for _, wrapped := range d.dataKeys {
		if key, err := k.decryptAge([]byte(wrapped)); err == nil {
			plain, err := v.decrypt(key)
			if err != nil {
				return nil, fmt.Errorf("its value %q is corrupt, or was moved without SOPS", path)
			}
			return plain, nil
		}
	}
	return nil, k.notAmongRecipients()
}

// decrypt returns the plain value. v.text must match ciphertext.
func (v value) decrypt(key []byte) ([]byte, error) {
	m := ciphertext.FindStringSubmatch(v.text)
	data, err1 := base64.StdEncoding.DecodeString(m[1])
	iv, err2 := base64.StdEncoding.DecodeString(m[2])
	tag, err3 := base64.StdEncoding.DecodeString(m[3])
	block, err := aes.NewCipher(key)
	if err := errors.Join(err, err1, err2, err3); err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCMWithNonceSize(block, len(iv))
	if err != nil {
		return nil, err
	}
	plain, err := gcm.Open(nil, iv, append(data, tag...), []byte(v.path))
	if m[4] == "bool" { // SOPS stores "True" and "False"
		plain = []byte(strings.ToLower(string(plain)))
	}
	return plain, err
}

// parse reads a file of SOPS in YAML, JSON or dotenv.
func parse(file []byte) (_ document, isSOPS bool) {
	var tree struct {
		Sops *struct {
			Age    []struct{ Enc string }
			Groups []any `yaml:"key_groups"`
		}
		Values map[string]any `yaml:",inline"`
	}
	if yaml.Unmarshal(file, &tree) != nil || tree.Sops == nil {
		return parseDotenv(string(file))
	}
	d := document{values: map[string]value{}, hasKeyGroups: len(tree.Sops.Groups) > 0}
	for _, recipient := range tree.Sops.Age {
		d.dataKeys = append(d.dataKeys, recipient.Enc)
	}
	d.add("", "", tree.Values)
	return d, true
}

// add adds the values below a node. Elements of lists have numbers in their names, but not in their paths.
func (d document) add(name, path string, node any) {
	switch node := node.(type) {
	case map[string]any:
		for key, below := range node {
			d.add(name+key+".", path+key+":", below)
		}
	case []any:
		for i, below := range node {
			d.add(fmt.Sprintf("%s%d.", name, i), path, below)
		}
	default:
		d.values[strings.TrimSuffix(name, ".")] = value{fmt.Sprint(node), path}
	}
}

func parseDotenv(text string) (d document, isSOPS bool) {
	if !strings.Contains(text, "\nsops_version=") {
		return d, false
	}
	d.values = map[string]value{}
	for line := range strings.Lines(text) {
		name, text, ok := strings.Cut(strings.TrimSpace(line), "=")
		switch {
		case strings.HasPrefix(name, "sops_age__") && strings.HasSuffix(name, "__map_enc"):
			d.dataKeys = append(d.dataKeys, strings.ReplaceAll(text, `\n`, "\n"))
		case strings.HasPrefix(name, "sops_key_groups__"):
			d.hasKeyGroups = true
		case ok && !strings.HasPrefix(name, "sops_") && !strings.HasPrefix(name, "#"):
			d.values[name] = value{text, name + ":"}
		}
	}
	return d, true
}
