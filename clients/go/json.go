package changewell

import (
	"bytes"
	"encoding/json"
)

// member is a name of a JSON object with its value.
type member struct {
	name string
	text json.RawMessage
}

// membersOf splits a valid JSON text, and keeps the order. It returns false if the text is not an object.
func membersOf(text []byte) (members []member, isObject bool) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return nil, false
	}
	for decoder.More() {
		token, _ := decoder.Token()
		name, isName := token.(string)
		next := member{name: name}
		if !isName || decoder.Decode(&next.text) != nil {
			return nil, false
		}
		members = append(members, next)
	}
	return members, true
}

// marshal is like [json.Marshal], but does not escape HTML.
func marshal(value any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(text.Bytes()), err
}

// objectOf returns an empty text after an error, which cannot be decoded.
func objectOf(members map[string]json.RawMessage) []byte {
	text, _ := marshal(members)
	return text
}
