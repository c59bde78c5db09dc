package eval

import (
	"errors"

	"go.starlark.net/syntax"

	"orch/internal/textfile"
)

// parse reads a module's source, as it was saved.
func parse(id string, src []byte) (*syntax.File, error) {
	text, err := textfile.Decode(src)
	if bad, ok := errors.AsType[*textfile.Error](err); ok {
		return nil, syntax.Error{Pos: syntax.MakePosition(&id, int32(bad.Line), int32(bad.Col)), Msg: bad.Text}
	}
	return fileOptions.Parse(id, text, 0)
}

// textOf returns the text that the positions in a module's source refer to. Bundles keep sources as they were saved.
func textOf(src []byte) []byte {
	text, _ := textfile.Lenient(src) // parse reports the error
	return text
}

// nodesOf returns the nodes of one type in a syntax tree, each before those that it contains.
func nodesOf[T syntax.Node](root syntax.Node) (all []T) {
	syntax.Walk(root, func(n syntax.Node) bool {
		if found, ok := n.(T); ok {
			all = append(all, found)
		}
		return true
	})
	return all
}
