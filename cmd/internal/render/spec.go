package render

import (
	"encoding/base64"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// servicesPerPart is how many services one goroutine encodes before their text is written. Reusing small buffers is
// faster than filling fresh memory with the whole text.
const servicesPerPart = 250

// PrintSpec writes a spec as indented JSON: protobuf's JSON mapping with the names of the schema and sorted map keys,
// so equal specs give equal text. protojson with json.Indent writes the same at half the speed, which is noticeable
// with ten thousand services. Services are encoded in parallel.
func PrintSpec(to io.Writer, spec *api.StackSpec) error {
	// These must be all fields of StackSpec but Services. One that is missing here is left out of the output.
	rest := &api.StackSpec{
		Name: spec.Name, Networks: spec.Networks, Volumes: spec.Volumes, Secrets: spec.Secrets, Configs: spec.Configs,
		OnFailure: spec.OnFailure, MaxParallel: spec.MaxParallel, Labels: spec.Labels, Origin: spec.Origin,
		Notify: spec.Notify, Ttl: spec.Ttl, Cluster: spec.Cluster,
	}
	var e specEncoder
	e.message(rest.ProtoReflect(), 0)
	if len(spec.Services) == 0 {
		_, err := to.Write(append(e.out, '\n'))
		return err
	}
	// The name is never empty, so there is something before the comma.
	if _, err := to.Write(append(e.out[:len(e.out)-len("\n}")], ",\n  \"services\": ["...)); err != nil {
		return err
	}
	if err := printServices(to, spec.Services); err != nil {
		return err
	}
	_, err := io.WriteString(to, "\n  ]\n}\n")
	return err
}

// printServices writes the items of the list of services.
func printServices(to io.Writer, services []*api.ServiceSpec) error {
	encoders := make([]specEncoder, runtime.GOMAXPROCS(0))
	for next := 0; next < len(services); {
		var work sync.WaitGroup
		used := 0
		for ; used < len(encoders) && next < len(services); used++ {
			e := &encoders[used]
			from := next
			until := min(from+servicesPerPart, len(services))
			next = until
			work.Go(func() {
				e.out = e.out[:0]
				for i := from; i < until; i++ {
					e.item(i, 1)
					e.message(services[i].ProtoReflect(), 2)
				}
			})
		}
		work.Wait()
		for _, e := range encoders[:used] {
			if _, err := to.Write(e.out); err != nil {
				return err
			}
		}
	}
	return nil
}

// specEncoder appends JSON to out.
type specEncoder struct {
	out    []byte
	fields map[protoreflect.FullName][]specField
	_      [64]byte // keeps the encoders of two goroutines out of one cache line
}

// specField is a field of a message, and the last message that was written as its value. Services share their
// policies, which are half of the text, so copying them saves much of the time.
type specField struct {
	protoreflect.FieldDescriptor
	last  protoreflect.Message
	depth int    // of last
	text  []byte // of last
}

// line starts a line at a depth of indentation.
func (e *specEncoder) line(depth int) {
	e.out = append(e.out, '\n')
	for range depth {
		e.out = append(e.out, "  "...)
	}
}

// message writes m, whose first line is already indented to depth.
func (e *specEncoder) message(m protoreflect.Message, depth int) {
	if d, ok := m.Interface().(*durationpb.Duration); ok {
		e.duration(d)
		return
	}
	e.out = append(e.out, '{')
	first := true
	fields := e.fieldsOf(m.Descriptor())
	for i := range fields {
		f := &fields[i]
		if !m.Has(f.FieldDescriptor) {
			continue
		}
		if !first {
			e.out = append(e.out, ',')
		}
		first = false
		e.line(depth + 1)
		e.text(string(f.Name()))
		e.out = append(e.out, ": "...)
		e.field(f, m.Get(f.FieldDescriptor), depth+1)
	}
	if !first {
		e.line(depth)
	}
	e.out = append(e.out, '}')
}

// fieldsOf returns the fields of a message, from a cache.
func (e *specEncoder) fieldsOf(d protoreflect.MessageDescriptor) []specField {
	known, ok := e.fields[d.FullName()]
	if !ok {
		if e.fields == nil {
			e.fields = map[protoreflect.FullName][]specField{}
		}
		for i := range d.Fields().Len() {
			known = append(known, specField{FieldDescriptor: d.Fields().Get(i)})
		}
		e.fields[d.FullName()] = known
	}
	return known
}

// field writes the value of a field.
func (e *specEncoder) field(f *specField, v protoreflect.Value, depth int) {
	switch {
	case f.IsMap():
		keys := make([]string, 0, v.Map().Len())
		v.Map().Range(func(k protoreflect.MapKey, _ protoreflect.Value) bool {
			keys = append(keys, k.String())
			return true
		})
		slices.Sort(keys)
		e.out = append(e.out, '{')
		for i, k := range keys {
			e.item(i, depth)
			e.text(k)
			e.out = append(e.out, ": "...)
			e.value(f.MapValue(), v.Map().Get(protoreflect.ValueOfString(k).MapKey()), depth+1)
		}
		e.line(depth)
		e.out = append(e.out, '}')
	case f.IsList():
		e.out = append(e.out, '[')
		for i := range v.List().Len() {
			e.item(i, depth)
			e.value(f.FieldDescriptor, v.List().Get(i), depth+1)
		}
		e.line(depth)
		e.out = append(e.out, ']')
	case f.Kind() != protoreflect.MessageKind:
		e.value(f.FieldDescriptor, v, depth)
	case f.last == v.Message() && f.depth == depth:
		e.out = append(e.out, f.text...)
	default:
		from := len(e.out)
		e.message(v.Message(), depth)
		f.last = v.Message()
		f.depth = depth
		f.text = append(f.text[:0], e.out[from:]...)
	}
}

// item starts the line of item i of a map or a list.
func (e *specEncoder) item(i, depth int) {
	if i > 0 {
		e.out = append(e.out, ',')
	}
	e.line(depth + 1)
}

// value writes a single value of a field.
func (e *specEncoder) value(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) {
	switch f.Kind() {
	case protoreflect.MessageKind:
		e.message(v.Message(), depth)
	case protoreflect.StringKind:
		e.text(v.String())
	case protoreflect.BytesKind:
		e.out = append(e.out, '"')
		e.out = base64.StdEncoding.AppendEncode(e.out, v.Bytes())
		e.out = append(e.out, '"')
	case protoreflect.BoolKind:
		e.out = strconv.AppendBool(e.out, v.Bool())
	case protoreflect.DoubleKind:
		e.out = strconv.AppendFloat(e.out, v.Float(), 'g', -1, 64)
	case protoreflect.Int32Kind:
		e.out = strconv.AppendInt(e.out, v.Int(), 10)
	case protoreflect.Uint32Kind:
		e.out = strconv.AppendUint(e.out, v.Uint(), 10)
	case protoreflect.Int64Kind, protoreflect.Uint64Kind: // text, as JSON's numbers lose digits
		e.text(v.String())
	default:
		panic(fmt.Sprintf("no JSON for %s", f.FullName())) // the schema of specs has no such field
	}
}

// duration writes seconds with as many digits as they need: "1.5s" as "1.500s".
func (e *specEncoder) duration(d *durationpb.Duration) {
	text := strconv.FormatInt(d.Seconds, 10)
	if n := d.Nanos; n != 0 {
		if n < 0 {
			n = -n
			if d.Seconds == 0 {
				text = "-0"
			}
		}
		digits := fmt.Sprintf("%09d", n)
		for strings.HasSuffix(digits, "000") {
			digits = digits[:len(digits)-3]
		}
		text += "." + digits
	}
	e.text(text + "s")
}

// text writes a JSON string.
func (e *specEncoder) text(s string) {
	const hex = "0123456789abcdef"
	e.out = append(e.out, '"')
	from := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' && c < utf8.RuneSelf {
			i++
			continue
		}
		if c >= utf8.RuneSelf {
			if r, size := utf8.DecodeRuneInString(s[i:]); r != utf8.RuneError || size > 1 {
				i += size
				continue
			}
		}
		e.out = append(e.out, s[from:i]...)
		switch {
		case c == '"' || c == '\\':
			e.out = append(e.out, '\\', c)
		case c == '\n':
			e.out = append(e.out, `\n`...)
		case c == '\t':
			e.out = append(e.out, `\t`...)
		case c >= utf8.RuneSelf:
			e.out = append(e.out, `\ufffd`...)
		default:
			e.out = append(e.out, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
		i++
		from = i
	}
	e.out = append(append(e.out, s[from:]...), '"')
}
