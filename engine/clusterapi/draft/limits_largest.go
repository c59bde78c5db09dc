package draft

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// part is a field of a specification, or an element of one.
type part struct {
	path    string
	size    int64         // bytes
	message proto.Message // nil for other values
}

// largestPart returns the innermost part of a stack that still has most of the size of what contains it, such as
// "services[web].labels[notes]". The contents of configs don't count.
func largestPart(s *api.StackSpec) (origin, path string, size int64) {
	outer := largestField(s)
	origin = s.Origin
	for outer.message != nil {
		if o, ok := outer.message.(interface{ GetOrigin() string }); ok && o.GetOrigin() != "" {
			origin = o.GetOrigin()
		}
		inner := largestField(outer.message)
		if inner.size <= outer.size/2 {
			break
		}
		inner.path = outer.path + "." + inner.path
		outer = inner
	}
	return origin, outer.path, outer.size
}

// largestField returns the largest field of m, or the element that has most of that field's size.
func largestField(m proto.Message) (largest part) {
	for field, value := range m.ProtoReflect().Range {
		if p := measureField(field, value); p.size > largest.size {
			largest = p
		}
	}
	return largest
}

// measureField returns a field as a part, or else its element that has more than half of its size.
func measureField(field protoreflect.FieldDescriptor, value protoreflect.Value) part {
	if !field.IsMap() && !field.IsList() {
		p := partOf(value)
		p.path = string(field.Name())
		return p
	}
	whole := part{path: string(field.Name())}
	var largest part
	add := func(key any, element part) {
		whole.size += element.size
		if element.size > largest.size {
			largest = element
			largest.path = elementPath(whole.path, key, element)
		}
	}
	if field.IsMap() {
		for key, v := range value.Map().Range {
			entry := partOf(v)
			entry.size += int64(len(key.String()))
			add(key.String(), entry)
		}
	} else {
		for i := range value.List().Len() {
			add(i, partOf(value.List().Get(i)))
		}
	}
	if largest.size > whole.size/2 {
		return largest
	}
	return whole
}

// elementPath returns a path such as "services[web]". An element without a name goes by its key or index.
func elementPath(field string, key any, element part) string {
	if named, ok := element.message.(interface{ GetName() string }); ok {
		key = named.GetName()
	}
	return fmt.Sprintf("%s[%.63s]", field, fmt.Sprint(key))
}

func partOf(v protoreflect.Value) part {
	switch v := v.Interface().(type) {
	case string:
		return part{size: int64(len(v))}
	case protoreflect.Message:
		size := proto.Size(v.Interface())
		if c, ok := v.Interface().(*api.ConfigSpec); ok {
			size -= len(c.Content)
		}
		return part{size: int64(size), message: v.Interface()}
	}
	return part{}
}
