package phrase

import (
	"reflect"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// Worded returns m with every phrase in it, at any depth, replaced by its words in the text field beside it. That is
// the form for clients, agents and older engines. m isn't changed: only the messages on the way to a phrase are copied,
// and m itself is returned if it has none.
func Worded[M proto.Message](m M) M {
	if out, changed := worded(reflect.ValueOf(m)); changed {
		return out.Interface().(M)
	}
	return m
}

// worded is Worded for the value of a field. out is only meaningful if changed is true. It walks the generated Go types
// instead of using protoreflect, which takes several times as long for a list of tasks.
func worded(v reflect.Value) (out reflect.Value, changed bool) {
	if !v.IsValid() || v.IsNil() {
		return v, false
	}
	switch v.Kind() {
	case reflect.Interface: // a oneof
		return worded(v.Elem())
	case reflect.Slice:
		return wordedList(v)
	case reflect.Map:
		return wordedMap(v)
	default:
		return wordedMessage(v)
	}
}

func wordedList(list reflect.Value) (out reflect.Value, changed bool) {
	for i := range list.Len() {
		item, itemChanged := worded(list.Index(i))
		if !itemChanged {
			continue
		}
		if !changed { // the first change copies the list
			out = reflect.AppendSlice(reflect.MakeSlice(list.Type(), 0, list.Len()), list)
			changed = true
		}
		out.Index(i).Set(item)
	}
	return out, changed
}

func wordedMap(m reflect.Value) (out reflect.Value, changed bool) {
	out = reflect.MakeMapWithSize(m.Type(), m.Len())
	for _, key := range m.MapKeys() {
		item := m.MapIndex(key)
		if wordedItem, itemChanged := worded(item); itemChanged {
			item = wordedItem
			changed = true
		}
		out.SetMapIndex(key, item)
	}
	return out, changed
}

func wordedMessage(m reflect.Value) (out reflect.Value, changed bool) {
	l := layoutOf(m.Type().Elem())
	fields := m.Elem()
	set := func(field int, to reflect.Value) {
		if !changed { // the first change copies the message
			out, changed = l.shallowCopy(m), true
		}
		out.Elem().Field(field).Set(to)
	}
	for _, pair := range l.pairs {
		if f := fields.Field(pair.phrase); !f.IsNil() {
			set(pair.phrase, reflect.Zero(phraseType))
			if fields.Field(pair.text).Len() == 0 { // a text that is set takes precedence, as in Of
				out.Elem().Field(pair.text).SetString(Text(f.Interface().(*api.Phrase)))
			}
		}
	}
	for _, i := range l.nested {
		if f, fieldChanged := worded(fields.Field(i)); fieldChanged {
			set(i, f)
		}
	}
	return out, changed
}

// layout is where a generated struct has phrases, by the indexes of its fields.
type layout struct {
	exported []int
	pairs    []fieldPair
	nested   []int // fields that may contain phrases further down
}

// fieldPair is the indexes of a phrase field, such as ReasonPhrase, and of its text field, such as Reason.
type fieldPair struct{ phrase, text int }

var (
	phraseType = reflect.TypeFor[*api.Phrase]()
	layouts    sync.Map // reflect.Type -> *layout
)

func layoutOf(t reflect.Type) *layout {
	l, known := layouts.Load(t)
	if !known {
		l, _ = layouts.LoadOrStore(t, newLayout(t))
	}
	return l.(*layout)
}

func newLayout(t reflect.Type) *layout {
	l := &layout{}
	for f := range t.Fields() {
		if !f.IsExported() {
			continue
		}
		l.exported = append(l.exported, f.Index[0])
		if f.Type == phraseType {
			// TestEveryPhraseFieldIsWorded checks that the text field exists.
			text, _ := t.FieldByName(strings.TrimSuffix(f.Name, "Phrase"))
			l.pairs = append(l.pairs, fieldPair{phrase: f.Index[0], text: text.Index[0]})
		} else if mayHavePhrases(f.Type, map[reflect.Type]bool{}) {
			l.nested = append(l.nested, f.Index[0])
		}
	}
	return l
}

func mayHavePhrases(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Interface: // a oneof, whose type doesn't say what it may hold
		return true
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return t == phraseType || mayHavePhrases(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() && mayHavePhrases(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

// shallowCopy copies a message without protobuf's own fields, which another goroutine may be writing as it encodes the
// same row.
func (l *layout) shallowCopy(m reflect.Value) reflect.Value {
	out := reflect.New(m.Type().Elem())
	from, to := m.Elem(), out.Elem()
	for _, i := range l.exported {
		to.Field(i).Set(from.Field(i))
	}
	if m, ok := m.Interface().(proto.Message); ok { // the wrapper of a oneof isn't one
		out.Interface().(proto.Message).ProtoReflect().SetUnknown(m.ProtoReflect().GetUnknown())
	}
	return out
}
