package vow

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// checkEncodable rejects a type with data that encoding/json omits silently. A compensation, for example, would get
// a zero instead of the amount to refund.
func checkEncodable(name string, types ...reflect.Type) error {
	for _, t := range types {
		if field := findLostField(t, map[reflect.Type]bool{}); field != "" {
			return errs.BadOptions.With("cannot register '"+name+"': JSON would lose the unexported field "+field,
				"export the field, implement json.Marshaler, or tag the field with `json:\"-\"` if its value may be lost")
		}
	}
	return nil
}

// findLostField returns the name of an unexported field with data, at any depth, or "".
func findLostField(t reflect.Type, visited map[reflect.Type]bool) string {
	if visited[t] || hasOwnEncoding(t) {
		return ""
	}
	visited[t] = true

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return findLostField(t.Elem(), visited)
	case reflect.Struct:
		for i := range t.NumField() {
			field := t.Field(i)
			inner := field.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}

			if field.Name == "_" || field.Tag.Get("json") == "-" || inner.Size() == 0 || inner.PkgPath() == "sync" {
				continue
			}
			isPromoted := field.Anonymous && inner.Kind() == reflect.Struct
			if !field.IsExported() && !isPromoted {
				return t.String() + "." + field.Name
			}
			if lost := findLostField(inner, visited); lost != "" {
				return lost
			}
		}
	}
	return ""
}

// hasOwnEncoding reports whether the type decides itself which data to keep.
func hasOwnEncoding(t reflect.Type) bool {
	return slices.ContainsFunc([]reflect.Type{
		reflect.TypeFor[json.Marshaler](),
		reflect.TypeFor[json.Unmarshaler](),
		reflect.TypeFor[encoding.TextMarshaler](),
		reflect.TypeFor[encoding.TextUnmarshaler](),
		reflect.TypeFor[interface{ ProtoMessage() }](), // its unexported fields are caches
	}, reflect.PointerTo(t).Implements)
}

// checkFieldNames rejects an object of which In would ignore every key. It accepts some unknown keys, because a newer
// caller may have added fields.
func checkFieldNames[In any](step string, raw []byte) error {
	t := reflect.TypeFor[In]()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	var object map[string]json.RawMessage
	hasFields := t.Kind() == reflect.Struct && t.Size() > 0 && !hasOwnEncoding(t)
	if !hasFields || json.Unmarshal(raw, &object) != nil || len(object) == 0 {
		return nil
	}

	// If all fields are optional, the input may be meant for other steps.
	if zero, _ := wire.Marshal(reflect.New(t).Interface()); string(zero) == "{}" {
		return nil
	}

	// Only the decoder knows its rules for names, so give it one key at a time.
	for key := range object {
		probe, _ := wire.Marshal(wire.Object{key: nil}) // cannot fail
		decoder := json.NewDecoder(bytes.NewReader(probe))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(new(In)); err == nil || !errs.Mentions(err, "unknown field") {
			return nil
		}
	}

	keys := slices.Sorted(maps.Keys(object))
	return errs.BadOptions.With(fmt.Sprintf("the input of '%s' has no field of %v, but only %q", step, t, keys),
		"give the fields the same JSON names in the saga and in the step")
}
