package state

import (
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// Fields in engine/api name the command set that introduced them, in the option `since`. This file reads those options
// into a tree of newParts, once, and walks a message along that tree to find the set that its reader has to know.
//
// For example, a command with a task that has a field of set 12 needs engines of set 12, but only if that field is set.
// A field that older readers may safely ignore is exempt, through the option any_engine or any_agent.

// Need is the command set that the reader of a message has to know.
type Need struct {
	Set     uint32
	Feature string // path of a field of that set, such as "volumes.owner"
}

// newValue is a value of a field that is newer than the field.
type newValue struct {
	Need
	message protoreflect.FullName
	isIn    func(proto.Message) bool
}

// valueSince declares a newValue for messages of type M. isIn reports whether a message has the value.
func valueSince[M proto.Message](set uint32, feature string, isIn func(M) bool) newValue {
	var m M
	return newValue{
		Need:    Need{Set: set, Feature: feature},
		message: proto.MessageName(m),
		isIn:    func(m proto.Message) bool { return isIn(m.(M)) },
	}
}

// newParts is what a type of message has gained since the first command set, as far as its older readers would get it
// wrong.
type newParts struct {
	newest uint32 // the highest command set of its fields and values, at any depth
	fields []newField
	values []newValue
}

// newField is a field that is new, or whose message may have new parts.
type newField struct {
	protoreflect.FieldDescriptor
	since  uint32    // 0: any reader may get it
	nested *newParts // nil: its values aren't messages
}

// The options are read on first use, which most runs of the program never get to.
var (
	commandFields = sync.OnceValue(func() *newParts { return partsOf(&api.Command{}, api.E_AnyEngine, engineValues) })
	taskFields    = sync.OnceValue(func() *newParts { return partsOf(&api.Assignment{}, api.E_AnyAgent, agentValues) })
	serviceFields = sync.OnceValue(func() *newParts {
		return partsOf(&api.EndpointService{}, api.E_AnyAgent, agentValues)
	})
)

// partsOf returns the new parts of root's type. The option exempt only waives a field's own set: the fields of a
// message in it still count.
func partsOf(root proto.Message, exempt protoreflect.ExtensionType, values []newValue) *newParts {
	c := partsCollector{exempt: exempt, values: values, byType: map[protoreflect.FullName]*newParts{}}
	parts := c.collect(root.ProtoReflect().Descriptor())
	c.propagateNewest()
	return parts
}

// partsCollector builds the newParts of a type of message, and of all types that it contains.
type partsCollector struct {
	exempt protoreflect.ExtensionType
	values []newValue
	byType map[protoreflect.FullName]*newParts
}

// collect returns the new parts of a type of message, or nil for nil.
func (c partsCollector) collect(message protoreflect.MessageDescriptor) *newParts {
	if message == nil {
		return nil
	}
	if known := c.byType[message.FullName()]; known != nil {
		return known
	}
	parts := &newParts{}
	c.byType[message.FullName()] = parts // before its fields, which may lead back to this type
	for _, value := range c.values {
		if value.message == message.FullName() {
			parts.values = append(parts.values, value)
			parts.newest = max(parts.newest, value.Set)
		}
	}
	for i := range message.Fields().Len() {
		if f := c.collectField(message.Fields().Get(i)); f.since > 0 || f.nested != nil {
			parts.fields = append(parts.fields, f)
		}
	}
	return parts
}

func (c partsCollector) collectField(field protoreflect.FieldDescriptor) newField {
	f := newField{FieldDescriptor: field}
	if !proto.GetExtension(f.Options(), c.exempt).(bool) {
		f.since = proto.GetExtension(f.Options(), api.E_Since).(uint32)
	}
	if f.IsMap() {
		f.nested = c.collect(f.MapValue().Message())
	} else {
		f.nested = c.collect(f.Message())
	}
	return f
}

// propagateNewest raises the newest set of each type to the newest among its fields. Messages contain each other, as a
// task and its sidecars do, so it repeats that until nothing changes.
func (c partsCollector) propagateNewest() {
	for changed := true; changed; {
		changed = false
		for _, parts := range c.byType {
			for _, f := range parts.fields {
				if f.newest() > parts.newest {
					parts.newest = f.newest()
					changed = true
				}
			}
		}
	}
}

func (f newField) newest() uint32 {
	if f.nested == nil {
		return f.since
	}
	return max(f.since, f.nested.newest)
}

// need returns what m needs beyond a known command set, or that set without a feature. It skips the fields that can't
// raise the result.
func (p *newParts) need(m protoreflect.Message, known uint32) Need {
	n := Need{Set: known}
	for _, f := range p.fields {
		if f.newest() <= n.Set || !m.Has(f.FieldDescriptor) {
			continue
		}
		if f.since > n.Set {
			n = Need{f.since, string(f.Name())}
		}
		if f.newest() > n.Set { // the messages in it may have something that is newer still
			n = f.needOfMessages(m.Get(f.FieldDescriptor), n)
		}
	}
	for _, v := range p.values {
		if v.Set > n.Set && v.isIn(m.Interface()) {
			n = v.Need
		}
	}
	return n
}

// needOfMessages raises n to what the messages in the field's value need.
func (f newField) needOfMessages(value protoreflect.Value, n Need) Need {
	visit := func(v protoreflect.Value) {
		if inner := f.nested.need(v.Message(), n.Set); inner.Set > n.Set {
			n = Need{inner.Set, string(f.Name()) + "." + inner.Feature}
		}
	}
	switch {
	case f.IsMap():
		value.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
			visit(v)
			return true
		})
	case f.IsList():
		items := value.List()
		for i := range items.Len() {
			visit(items.Get(i))
		}
	default:
		visit(value)
	}
	return n
}
