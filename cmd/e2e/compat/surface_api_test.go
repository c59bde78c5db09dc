package compat

import (
	"go/ast"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"orch/engine/api"
)

// listProto lists the messages, fields, enums and methods of engine/api. Fields are those of JSON outputs, too.
func listProto(_ *testing.T, _ subject, out surface) {
	protoregistry.GlobalFiles.RangeFilesByPackage(api.File_engine_api_spec_proto.Package(),
		func(file protoreflect.FileDescriptor) bool {
			listProtoFile(file, out)
			return true
		})
}

func listProtoFile(file protoreflect.FileDescriptor, out surface) {
	listMessages(file.Messages(), out)
	listEnums(file.Enums(), out)
	stream := map[bool]string{true: "stream "}
	for i := range file.Services().Len() {
		methods := file.Services().Get(i).Methods()
		for j := range methods.Len() {
			m := methods.Get(j)
			out.add("%s(%s%s) returns (%s%s)", m.FullName(),
				stream[m.IsStreamingClient()], m.Input().Name(), stream[m.IsStreamingServer()], m.Output().Name())
		}
	}
}

func listMessages(all protoreflect.MessageDescriptors, out surface) {
	for i := range all.Len() {
		m := all.Get(i)
		if m.IsMapEntry() {
			continue
		}
		out.add("%s", m.FullName())
		for j := range m.Fields().Len() {
			f := m.Fields().Get(j)
			out.add("%s = %d %s", f.FullName(), f.Number(), fieldType(f))
		}
		listMessages(m.Messages(), out)
		listEnums(m.Enums(), out)
	}
}

func fieldType(f protoreflect.FieldDescriptor) string {
	name := f.Kind().String()
	switch {
	case f.IsMap():
		return "map<" + fieldType(f.MapKey()) + ", " + fieldType(f.MapValue()) + ">"
	case f.Message() != nil:
		name = string(f.Message().Name())
	case f.Enum() != nil:
		name = string(f.Enum().Name())
	}
	if f.IsList() {
		return "repeated " + name
	}
	return name
}

func listEnums(all protoreflect.EnumDescriptors, out surface) {
	for i := range all.Len() {
		values := all.Get(i).Values()
		for j := range values.Len() {
			out.add("%s.%s = %d", all.Get(i).FullName(), values.Get(j).Name(), values.Get(j).Number())
		}
	}
}

// listGoNames lists the exported names of the public packages with their types, and the values of strings. It
// leaves out the generated methods of messages, which follow from their fields.
func listGoNames(t *testing.T, s subject, out surface) {
	var dirs []string
	require.NoError(t, fs.WalkDir(os.DirFS(s.root), "engine/api", func(dir string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && !strings.Contains(dir, "testdata") {
			dirs = append(dirs, dir)
		}
		return err
	}))
	aliases := map[string]string{}
	for _, dir := range dirs {
		prefix := strings.TrimPrefix(strings.TrimPrefix(dir, "engine/"), "api/") + "."
		for name, file := range s.parse(t, dir) {
			for _, decl := range file.Decls {
				switch d := decl.(type) {
				case *ast.FuncDecl:
					listGoFunction(prefix, d, strings.HasSuffix(name, ".pb.go"), out)
				case *ast.GenDecl:
					for _, spec := range d.Specs {
						listGoSpec(prefix, d.Tok, spec, out)
						if alias, is := spec.(*ast.TypeSpec); is && alias.Assign.IsValid() {
							aliases[prefix+alias.Name.Name] = types.ExprString(alias.Type)
						}
					}
				}
			}
		}
	}
	for alias, target := range aliases {
		for line := range maps.Clone(out) {
			if member, is := strings.CutPrefix(line, target+"."); is {
				out.add("%s.%s", alias, member)
			}
		}
	}
}

func listGoFunction(prefix string, f *ast.FuncDecl, generated bool, out surface) {
	if f.Recv != nil {
		receiver := strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
		if generated || !ast.IsExported(receiver) || strings.HasPrefix(receiver, "Unimplemented") {
			return // the last ones repeat their interfaces
		}
		prefix += receiver + "."
	}
	if f.Name.IsExported() {
		out.add("%s%s %s", prefix, f.Name, goType(f.Type))
	}
}

func listGoSpec(prefix string, keyword token.Token, spec ast.Spec, out surface) {
	switch spec := spec.(type) {
	case *ast.ValueSpec:
		for i, name := range spec.Names {
			if !name.IsExported() {
				continue
			}
			value := ""
			if i < len(spec.Values) && keyword == token.CONST {
				if literal, is := spec.Values[i].(*ast.BasicLit); is && literal.Kind == token.STRING {
					value = " = " + literal.Value
				}
			}
			out.add("%s%s %s%s", prefix, name, keyword, value)
		}
	case *ast.TypeSpec:
		if !spec.Name.IsExported() {
			return
		}
		out.add("%s%s type", prefix, spec.Name)
		var members []*ast.Field
		switch t := spec.Type.(type) {
		case *ast.StructType:
			members = t.Fields.List
		case *ast.InterfaceType:
			members = t.Methods.List
		}
		for _, m := range members {
			for _, name := range m.Names {
				if name.IsExported() {
					out.add("%s%s.%s %s", prefix, spec.Name, name, goType(m.Type))
				}
			}
		}
	}
}

// goType returns a type as text, without the names of a function's parameters and results.
func goType(t ast.Expr) string {
	f, is := t.(*ast.FuncType)
	if !is {
		return types.ExprString(t)
	}
	unnamed := func(list *ast.FieldList) *ast.FieldList {
		out := &ast.FieldList{}
		for i := 0; list != nil && i < len(list.List); i++ {
			for range max(len(list.List[i].Names), 1) {
				out.List = append(out.List, &ast.Field{Type: list.List[i].Type})
			}
		}
		return out
	}
	return types.ExprString(&ast.FuncType{Params: unnamed(f.Params), Results: unnamed(f.Results)})
}
