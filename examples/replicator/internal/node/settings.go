package node

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"railyard/internal/base/textfile"
)

// aliases maps the flags whose names differ from their keys.
var aliases = map[string]string{"rail": "rails", "peer": "peers", "log-size": "log"}

// oneShot lists the flags that would be dangerous on every start.
var oneShot = []string{"new", "salvage", "restored", "force-survivor"}

// Load reads a YAML file over cfg. Its keys are the names of the flags of replicator serve; a list of one may be a plain value.
func (cfg *Config) Load(path string) error {
	b, err := textfile.Read(path)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	text := textfile.Decode(b)
	if err := cfg.decode(text); err != nil {
		return fmt.Errorf("%w: %s: %w%s", ErrConfig, path, err, pasteHint(text))
	}
	return nil
}

// pasteHint names an artifact of copying from a web page, which YAML's own errors do not.
func pasteHint(text string) string {
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			return fmt.Sprintf(" (line %d is a Markdown fence)", i+1)
		case strings.ContainsRune(line, '\u00a0'):
			return fmt.Sprintf(" (line %d has a no-break space)", i+1)
		}
	}
	return ""
}

func (cfg *Config) decode(text string) error {
	d := yaml.NewDecoder(strings.NewReader(text))
	for seen := false; ; {
		var document yaml.Node
		if err := d.Decode(&document); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		root := document.Content[0]
		switch {
		case root.Tag == "!!null":
			continue
		case seen:
			return fmt.Errorf("line %d: a second YAML document; a file describes one node", root.Line)
		case root.Kind != yaml.MappingNode:
			return fmt.Errorf(`line %d: expected "key: value"`, root.Line)
		}
		if err := normalize(root); err != nil {
			return err
		}
		var keys map[string]yaml.Node // with those that a merge key brings
		if err := root.Decode(&keys); err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			value := keys[key]
			if isBlank(&value) {
				return fmt.Errorf("line %d: %s has no value; give it one, or remove the key", value.Line, key)
			}
			if items := resolve(&value).Content; slices.ContainsFunc(items, isBlank) {
				return fmt.Errorf("line %d: an item of %s has no value; give it one, or remove the item", value.Line, key)
			}
			cfg.state(key)
		}
		if err := root.Decode(cfg); err != nil {
			return err
		}
		seen = true
	}
}

// isBlank reports whether a value is missing or empty, as a template leaves it for a variable that is not set.
func isBlank(value *yaml.Node) bool {
	value = resolve(value)
	return value.Kind == yaml.ScalarNode && (value.Tag == "!!null" || strings.TrimSpace(value.Value) == "")
}

func resolve(value *yaml.Node) *yaml.Node {
	if value.Kind == yaml.AliasNode {
		return value.Alias
	}
	return value
}

// normalize resolves aliases, wraps single values in lists, and rejects unknown keys.
func normalize(mapping *yaml.Node) error {
	kinds := make(map[string]reflect.Kind)
	for field := range reflect.TypeFor[Config]().Fields() {
		kinds[field.Tag.Get("yaml")] = field.Type.Kind()
	}
	delete(kinds, "-")
	delete(kinds, "")
	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0], pair[1]
		if name, ok := aliases[key.Value]; ok {
			key.Value = name
		}
		switch kind, known := kinds[key.Value]; {
		case key.Tag == "!!merge":
		case slices.Contains(oneShot, key.Value):
			return fmt.Errorf("line %d: %s applies to a single start: pass --%[2]s on the command line", key.Line, key.Value)
		case !known:
			return fmt.Errorf("line %d: unknown key %q (known: %s)", key.Line, key.Value,
				strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
		case kind == reflect.Slice && value.Kind == yaml.ScalarNode && !isBlank(value):
			pair[1] = &yaml.Node{Kind: yaml.SequenceNode, Line: value.Line, Content: []*yaml.Node{value}}
		}
	}
	return nil
}
