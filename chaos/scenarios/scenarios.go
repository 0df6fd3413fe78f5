// Package scenarios embeds the built-in chaos scenarios.
package scenarios

import (
	"embed"
	"fmt"
	"path"
	"slices"
	"strings"

	"chronik/chaos/scenario"
	"chronik/protocol/text"
)

//go:embed *.yaml
var files embed.FS

// Names returns the names of all scenarios, sorted.
func Names() []string {
	entries, err := files.ReadDir(".")
	if err != nil {
		return nil // reading an embedded directory cannot fail
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, strings.TrimSuffix(e.Name(), path.Ext(e.Name())))
	}
	slices.Sort(names)
	return names
}

// Load returns the scenario of that name.
func Load(name string) (*scenario.Scenario, error) {
	raw, err := Source(name)
	if err != nil {
		return nil, err
	}
	return scenario.Parse(raw)
}

// Source returns the text of the scenario of that name.
func Source(name string) ([]byte, error) {
	raw, err := files.ReadFile(name + ".yaml")
	if err == nil {
		return raw, nil
	}
	err = fmt.Errorf("there is no scenario %q and no file of that name; 'chronik chaos scenarios' lists the built-in scenarios", name)
	if near := text.Nearest(name, Names()); near != "" {
		err = fmt.Errorf("%w; did you mean %s?", err, near)
	}
	return nil, err
}
