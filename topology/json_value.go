package topology

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// value is a JSON value. Unlike a map, it keeps the order of an object's keys, which is the order of the vertices.
type value struct {
	kind  byte // '{', '[', '"', '0' for a number, 'b' for a boolean; 0 for null or an absent value
	text  string
	key   string // in the enclosing object
	items []value
}

// maxValues keeps the values of a file within about a gigabyte.
const maxValues = 3_000_000

// parseJSON parses a file. An error begins with the line.
func parseJSON(text []byte) (value, error) {
	if bytes.Count(text, []byte(",")) > maxValues {
		return value{}, fmt.Errorf("more than %d values: use the format edges", maxValues)
	}
	var syntax *json.SyntaxError
	if err := json.Unmarshal(text, new(json.RawMessage)); errors.As(err, &syntax) { // this also limits the depth
		return value{}, syntaxError(text, syntax)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decodeValue(decoder)
}

func syntaxError(text []byte, err *json.SyntaxError) error {
	at := max(0, min(int(err.Offset), len(text))-1)
	line := 1 + bytes.Count(text[:at], []byte("\n"))
	rest, _, _ := bytes.Cut(text[at:], []byte("\n"))
	problem := fmt.Sprintf("not valid JSON at %.20q: ", rest)
	switch before := bytes.TrimSpace(text[:at]); {
	case len(bytes.TrimSpace(text)) == 0:
		problem = "the file is empty: " + wantedJSON
	case strings.Contains(err.Error(), "end of JSON"):
		problem = "the JSON ends early: the file is truncated, or a bracket or quote is not closed"
	case strings.Contains(err.Error(), "max depth"):
		problem = "the JSON is nested too deeply: use an edge list"
	case strings.Contains(err.Error(), "after top-level"):
		problem += "remove what follows the first value"
	case bytes.HasPrefix(rest, []byte("/")) || bytes.HasPrefix(rest, []byte("#")):
		problem += "remove the comment"
	case bytes.HasSuffix(before, []byte(",")) && bytes.IndexAny(rest, "]}") == 0:
		problem += "remove the comma before it"
	default:
		problem += "check commas and brackets, and put keys and names in straight double quotes"
	}
	return fmt.Errorf("%d: %s", line, problem)
}

func decodeValue(decoder *json.Decoder) (value, error) {
	token, err := decoder.Token()
	switch t := token.(type) {
	case string:
		return value{kind: '"', text: t}, nil
	case json.Number:
		return value{kind: '0', text: string(t)}, nil
	case bool:
		return value{kind: 'b', text: strconv.FormatBool(t)}, nil
	case json.Delim:
		return decodeItems(decoder, t.String()[0])
	}
	return value{}, err
}

func decodeItems(decoder *json.Decoder, kind byte) (v value, err error) {
	for v.kind = kind; decoder.More(); {
		var key value
		if kind == '{' {
			if key, err = decodeValue(decoder); err != nil {
				return v, err
			}
		}
		item, err := decodeValue(decoder)
		if err != nil {
			return v, err
		}
		item.key = key.text
		v.items = append(v.items, item)
	}
	_, err = decoder.Token()
	return v, err
}

// get returns the member of an object that has a key in any letter case. The exact key takes precedence.
func (v value) get(key string) (found value) {
	for _, item := range v.items {
		if item.key == key || found.key != key && strings.EqualFold(item.key, key) {
			found = item
		}
	}
	return found
}

// first returns the first item.
func (v value) first() value {
	if len(v.items) == 0 {
		return value{}
	}
	return v.items[0]
}

// name returns v as the name of a vertex. A list is a tuple of networkx, and is written as Python prints it.
func (v value) name() (string, error) {
	var b strings.Builder
	if v.kind == '"' {
		return v.text, nil
	}
	if !v.writeName(&b) {
		return "", errors.New("a vertex is missing, or is not a string, a whole number or a list of them")
	}
	return b.String(), nil
}

func (v value) writeName(b *strings.Builder) bool {
	switch v.kind {
	case '"':
		b.WriteString("'" + v.text + "'")
	case '0':
		whole := strings.TrimSuffix(v.text, ".0") // as pandas writes a column of floats
		b.WriteString(whole)
		return !strings.ContainsAny(whole, ".eE")
	case '[':
		b.WriteString("(")
		for i, item := range v.items {
			if i > 0 {
				b.WriteString(", ")
			}
			if !item.writeName(b) {
				return false
			}
		}
		if len(v.items) == 1 {
			b.WriteString(",")
		}
		b.WriteString(")")
	default:
		return false
	}
	return true
}
