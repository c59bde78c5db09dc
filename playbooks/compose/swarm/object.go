package swarm

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// object is a JSON object of which each key is taken once. What is left at the end isn't known here.
type object struct {
	rest map[string]any
	name string     // for notes: "TaskTemplate.ContainerSpec"
	all  *[]*object // the root and all objects that were taken from it, for unknownKeys
}

// newObject returns a root object. Taking its keys doesn't change m.
func newObject(m map[string]any) object { return object{all: new([]*object)}.child("", m) }

func (o object) take(key string) any {
	v := o.rest[key]
	delete(o.rest, key)
	return v
}

// ignore takes keys that are known but not carried over, so that they get no note.
func (o object) ignore(keys ...string) {
	for _, key := range keys {
		delete(o.rest, key)
	}
}

func (o object) text(key string) string {
	s, _ := o.take(key).(string)
	return s
}

// textUnless returns the text under a key, or "" if it is the usual one.
func (o object) textUnless(usual, key string) string {
	if s := o.text(key); s != usual {
		return s
	}
	return ""
}

func (o object) number(key string) float64 {
	n, _ := o.take(key).(float64)
	return n
}

func (o object) bool(key string) bool {
	b, _ := o.take(key).(bool)
	return b
}

func (o object) list(key string) []any {
	l, _ := o.take(key).([]any)
	return l
}

func (o object) texts(key string) (all []any) {
	for _, x := range o.list(key) {
		if s, ok := x.(string); ok {
			all = append(all, s)
		}
	}
	return all
}

func (o object) dict(key string) map[string]any {
	out := map[string]any{}
	m, _ := o.take(key).(map[string]any)
	for k, v := range m {
		out[k] = fmt.Sprint(v)
	}
	return out
}

// duration returns nanoseconds as a duration of Compose, or "" if there are none, or as many as usual.
func (o object) duration(key string, usual time.Duration) string {
	if d := time.Duration(o.number(key)); d > 0 && d != usual {
		return d.String()
	}
	return ""
}

// below returns the object under a key, which may be missing.
func (o object) below(key string) object {
	m, _ := o.take(key).(map[string]any)
	return o.child(key, m)
}

// each returns the objects of a list.
func (o object) each(key string) (all []object) {
	for _, x := range o.list(key) {
		m, _ := x.(map[string]any)
		all = append(all, o.child(key, m))
	}
	return all
}

func (o object) child(key string, m map[string]any) object {
	name := key
	if o.name != "" {
		name = o.name + "." + key
	}
	c := object{maps.Clone(m), name, o.all}
	if c.rest == nil {
		c.rest = map[string]any{}
	}
	*o.all = append(*o.all, &c)
	return c
}

// unknownKeys returns the keys that nobody took, with a value other than nothing, sorted.
func (o object) unknownKeys() (keys []string) {
	seen := map[string]bool{}
	for _, c := range *o.all {
		for key, v := range c.rest {
			if !isEmpty(v) {
				seen[c.name+"."+key] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

func isEmpty(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case bool:
		return !v
	case float64:
		return v == 0
	case int:
		return v == 0
	case string:
		return v == ""
	case []any:
		return !slices.ContainsFunc(v, func(x any) bool { return !isEmpty(x) })
	case map[string]any:
		for _, x := range v {
			if !isEmpty(x) {
				return false
			}
		}
		return true
	}
	return false
}

// field returns the value below a path of keys, or the zero value if there is none of that type.
func field[T any](v any, path ...string) T {
	for _, key := range path {
		m, _ := v.(map[string]any)
		v = m[key]
	}
	t, _ := v.(T)
	return t
}
