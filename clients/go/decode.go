package changewell

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// Decode stores a collection in a struct or a map, as [json.Unmarshal] stores an object with
// one member for each key. Fields without a key keep their values, so they can have defaults.
// A [time.Duration] takes a string such as "5s", or a number of nanoseconds.
// Decode opens the sealed values for which target has a place. A missing collection is an error.
func (s *Snapshot) Decode(collection string, target any) error {
	kind := reflect.Indirect(reflect.ValueOf(target)).Kind()
	if kind != reflect.Struct && kind != reflect.Map || reflect.TypeOf(target).Kind() != reflect.Pointer {
		return fmt.Errorf("changewell: Decode needs a pointer to a struct or a map, not %T", target)
	}
	if s.tables[collection] == nil {
		return errorf("COLLECTION_NOT_FOUND", "The collection %q does not exist", collection)
	}
	members := map[string]json.RawMessage{}
	hasSecret := false
	for key, value := range s.All(collection) {
		if isSealed(value) && !hasPlace(target, key) {
			continue
		}
		text, err := s.plainText(collection, key, value)
		if err != nil {
			return err
		}
		members[key] = text
		hasSecret = hasSecret || isSealed(value)
	}
	return unmarshal(collection, objectOf(members), target, hasSecret)
}

// Unseal stores the value of a key in target, and opens it with Options.Decrypt if it is sealed.
// The snapshot and the disk keep only the sealed value. A missing key is an error.
func (s *Snapshot) Unseal(collection, key string, target any) error {
	value, exists := s.Get(collection, key)
	if !exists {
		return errorf("KEY_NOT_FOUND", "The key %q does not exist in %q", key, collection)
	}
	text, err := s.plainText(collection, key, value)
	if err != nil {
		return err
	}
	return unmarshal(collection+"/"+key, text, target, isSealed(value))
}

// unmarshal keeps secrets out of its error, which a validator would report to all readers.
func unmarshal(place string, text []byte, target any, hasSecret bool) error {
	err := decodeJSON(text, target)
	if err == nil {
		return nil
	}
	if mismatch, ok := err.(*json.UnmarshalTypeError); ok {
		example := ""
		if mismatch.Type == durationType {
			example = `, such as "5s" or "1h30m"`
		}
		return fmt.Errorf("%s is not a valid %s%s", strings.TrimSuffix(place+"/"+mismatch.Field, "/"), mismatch.Type, example)
	}
	if hasSecret {
		return fmt.Errorf("%s does not fit %T: %T (the message could quote a sealed value)", place, target, err)
	}
	return fmt.Errorf("%s: %w", place, err)
}

// hasPlace reports whether target is a map, or a struct with a field for the key.
func hasPlace(target any, key string) bool {
	decoder := json.NewDecoder(bytes.NewReader(objectOf(map[string]json.RawMessage{key: nil})))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(reflect.New(reflect.TypeOf(target).Elem()).Interface())
	// The package has no type for this error.
	return err == nil || !strings.Contains(err.Error(), "unknown field")
}

func isSealed(value Value) bool { return strings.HasPrefix(value.Text, `{"$sealed":`) }

func (s *Snapshot) plainText(collection, key string, value Value) ([]byte, error) {
	if !isSealed(value) {
		return []byte(value.Text), nil
	}
	refuse := func(reason string, cause error) ([]byte, error) {
		message := fmt.Sprintf("Cannot open the key %q: %s", key, reason)
		return nil, &Error{Code: "UNSEAL_FAILED", Message: message, cause: cause}
	}
	if s.decrypt == nil {
		return refuse("it is sealed. Set the option Decrypt.", nil)
	}
	var envelope map[string]map[string]json.RawMessage
	if value.Decode(&envelope) != nil || !isSealedFor(envelope["$sealed"], collection, key) {
		return refuse("its value was not sealed for this collection and key.", nil)
	}
	// Encoding the members again removes duplicates, so Decrypt verifies the header that was checked.
	plain, err := s.decrypt(objectOf(envelope["$sealed"]))
	if err != nil {
		return refuse("its value is sealed for other recipients, or was changed.", err)
	}
	if !json.Valid(plain) {
		return refuse("its plain text is not JSON.", nil)
	}
	return plain, nil
}

func isSealedFor(jwe map[string]json.RawMessage, collection, key string) bool {
	for name := range jwe {
		// A library that ignores the case of names could verify this header instead.
		if name != "protected" && strings.EqualFold(name, "protected") {
			return false
		}
	}
	var encoded string
	if json.Unmarshal(jwe["protected"], &encoded) != nil {
		return false
	}
	var header map[string]any
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(text, &header) != nil {
		return false
	}
	return header["collection"] == collection && header["key"] == key
}
