package formats

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"orch/internal/textfile"
)

// YAML decodes a text with one document. Keys are always strings, and so are dates.
func YAML(text []byte) (any, error) {
	n, err := yamlNode(text)
	if n == nil || err != nil {
		return nil, err
	}
	return yamlValue(n)
}

// yamlNode returns the value of the only document of a text, or nil if it is empty.
func yamlNode(text []byte) (*yaml.Node, error) {
	text, err := decoded(text, textfile.LF)
	if err != nil {
		return nil, err
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	var doc, next yaml.Node
	if err := d.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, syntaxError(text, err)
	}
	switch err := d.Decode(&next); {
	case err == nil:
		return nil, fmt.Errorf("line %d: a second document starts here; only one is allowed", next.Line)
	case !errors.Is(err, io.EOF):
		return nil, syntaxError(text, err)
	}
	if err := plainYAML(&doc); err != nil {
		return nil, err
	}
	return doc.Content[0], nil
}

func yamlValue(n *yaml.Node) (any, error) {
	var x any
	if err := n.Decode(&x); err != nil {
		return nil, yamlError(err)
	}
	return x, nil
}

// plainYAML makes keys and dates strings, and refuses what has no plain value.
func plainYAML(n *yaml.Node) error {
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.AliasNode:
		return nil // its anchor is checked where it is
	case !strings.HasPrefix(tag, "!!") && tag != "":
		return fmt.Errorf("line %d: the tag %s is not supported", n.Line, tag)
	case tag == "!!timestamp":
		n.Tag = "!!str"
	case tag == "!!int" || tag == "!!float":
		x, err := yamlValue(n)
		if err != nil {
			return err
		}
		if _, large := x.(uint64); large || !isFinite(x) {
			return fmt.Errorf("line %d: %s is not a number that a playbook can use", n.Line, n.Value)
		}
	}
	for i, e := range n.Content {
		isKey := n.Kind == yaml.MappingNode && i%2 == 0 // keys and values alternate
		if isKey {
			if e.Kind != yaml.ScalarNode {
				return fmt.Errorf("line %d: a key must be a string", e.Line)
			}
			if e.ShortTag() != "!!merge" { // as a string, the key << would not merge its value
				e.Tag = "!!str"
			}
			continue
		}
		if err := plainYAML(e); err != nil {
			return err
		}
	}
	return nil
}

// syntaxError is like yamlError, but names an invisible cause, such as a tab.
func syntaxError(text []byte, err error) error {
	if cause := textfile.YAMLCause(text, err); cause != nil {
		return cause
	}
	return yamlError(err)
}

// yamlError returns the first error of the library, without its prefixes.
func yamlError(err error) error {
	if several, ok := errors.AsType[*yaml.TypeError](err); ok && len(several.Errors) > 0 {
		return errors.New(several.Errors[0])
	}
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	line := 0
	if _, err := fmt.Sscanf(message, "line %d:", &line); err == nil {
		_, message, _ = strings.Cut(message, ": ")
	}
	switch {
	case strings.HasPrefix(message, "did not find expected"):
		line++ // the library counts the lines of these errors from 0, and leaves 0 out
	case line == 0 && strings.HasPrefix(message, "mapping values"):
		line = 1
	}
	if line == 0 {
		return errors.New(message)
	}
	return fmt.Errorf("line %d: %s", line, message)
}
