package changewell

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"time"
)

var durationType = reflect.TypeFor[time.Duration]()

// decodeJSON is like [json.Unmarshal], but also reads strings into durations.
func decodeJSON(text []byte, target any) error {
	if kind := reflect.TypeOf(target); hasDuration(kind, map[reflect.Type]bool{}) && json.Valid(text) {
		text = withDurations(text, kind)
	}
	return json.Unmarshal(text, target)
}

// withDurations replaces each string such as "5s" with nanoseconds if the target has a
// [time.Duration] in its place. Everything else stays, so the package json reports all errors.
func withDurations(text []byte, target reflect.Type) []byte {
	if target == nil || decodesItself(target) {
		return text
	}
	var parts [][]byte
	switch target.Kind() {
	case reflect.Int64:
		var words string
		if target == durationType && json.Unmarshal(text, &words) == nil {
			if duration, err := time.ParseDuration(words); err == nil {
				return strconv.AppendInt(nil, int64(duration), 10)
			}
		}
	case reflect.Pointer:
		return withDurations(text, target.Elem())
	case reflect.Slice, reflect.Array:
		var items []json.RawMessage
		if json.Unmarshal(text, &items) != nil || items == nil {
			return text
		}
		for _, item := range items {
			parts = append(parts, withDurations(item, target.Elem()))
		}
		return enclose('[', parts, ']')
	case reflect.Map, reflect.Struct:
		members, isObject := membersOf(text)
		if !isObject {
			return text
		}
		for _, each := range members {
			name, _ := marshal(each.name)
			parts = append(parts, append(append(name, ':'), withDurations(each.text, typeOfMember(target, each.name))...))
		}
		return enclose('{', parts, '}')
	}
	return text
}

func enclose(start byte, parts [][]byte, end byte) []byte {
	return append(append([]byte{start}, bytes.Join(parts, []byte{','})...), end)
}

// hasDuration saves the conversion for most types.
func hasDuration(target reflect.Type, seen map[reflect.Type]bool) bool {
	if target == nil || seen[target] {
		return false
	}
	seen[target] = true
	switch target.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return hasDuration(target.Elem(), seen)
	case reflect.Struct:
		for i := range target.NumField() {
			if hasDuration(target.Field(i).Type, seen) {
				return true
			}
		}
	}
	return target == durationType
}

func decodesItself(target reflect.Type) bool {
	pointer := reflect.PointerTo(target)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// typeOfMember follows the rules of the package json: an exact name beats one in another case,
// a field beats those of embedded structs, and a tag beats the name of a field. It returns nil
// if there is no field, or if the field has the option "string".
func typeOfMember(target reflect.Type, name string) reflect.Type {
	if target.Kind() == reflect.Map {
		return target.Elem()
	}
	var best reflect.Type
	bestRank := -1
	seen := map[reflect.Type]bool{}
	var visit func(parent reflect.Type, depth int)
	visit = func(parent reflect.Type, depth int) {
		seen[parent] = true
		defer delete(seen, parent)
		for i := range parent.NumField() {
			field := parent.Field(i)
			tag, options, _ := strings.Cut(field.Tag.Get("json"), ",")
			inner := field.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}
			isEmbedded := field.Anonymous && inner.Kind() == reflect.Struct
			own, rank := tag, 2*depth
			if tag == "" {
				own, rank = field.Name, rank+1
			}
			if own != name {
				rank += 1000
			}
			switch {
			case field.Tag.Get("json") == "-" || !field.IsExported() && !isEmbedded:
			case isEmbedded && tag == "":
				if !seen[inner] {
					visit(inner, depth+1)
				}
			case strings.EqualFold(own, name) && (bestRank < 0 || rank < bestRank):
				best, bestRank = field.Type, rank
				if inner.Kind() == reflect.Int64 && strings.Contains(options+",", "string,") {
					best = nil
				}
			}
		}
	}
	visit(target, 0)
	return best
}
