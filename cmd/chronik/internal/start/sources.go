package start

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// clientVariables are read by client commands; start ignores them.
var clientVariables = []string{cli.EnvPrefix + "BOOTSTRAP", cli.EnvPrefix + "ADMIN", cli.EnvPrefix + "ADMIN_PLAINTEXT", cli.EnvPrefix + "COMMAND_CONFIG", cli.EnvPrefix + "PROFILE", cli.EnvPrefix + "SASL_PASSWORD", cli.EnvPrefix + "OAUTH_TOKEN", cli.EnvPrefix + "OAUTH_TOKEN_FILE"}

// origins records the source of each setting.
type origins struct {
	from map[string]string // by flag; absent for defaults
	// unknown lists the CHRONIK_ variables that match no setting. They are not errors, because
	// other software may set them.
	unknown []string
	meant   map[string]string // the nearest known variable, for some of them
	hints   map[string]string // for those that are named after a Kafka setting
}

// given is the text of a setting with its source.
type given struct{ value, source string }

// load sets the flags that the command line omits: from the variables in environ (NAME=VALUE), or
// else from the file that --config or CHRONIK_CONFIG names. The error lists every invalid value.
func load(flags *pflag.FlagSet, environ []string) (*origins, error) {
	o := &origins{from: make(map[string]string), meant: make(map[string]string), hints: make(map[string]string)}
	variables := o.variables(flags, environ)
	config := flags.Lookup("config")
	if v, ok := variables["config"]; ok && !config.Changed {
		if err := config.Value.Set(v.value); err != nil {
			return o, cli.Usagef("%s: %w", v.source, err)
		}
	}
	file, err := loadFile(flags, config.Value.String())
	errs := []error{err}
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			o.from[f.Name] = "--" + f.Name
			return
		}
		v, ok := variables[f.Name]
		if !ok {
			v, ok = file[f.Name]
		}
		if !ok {
			return
		}
		o.from[f.Name] = strings.TrimSuffix(v.source, ": "+f.Name)
		if err := f.Value.Set(v.value); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", v.source, err))
		}
	})
	if err := errors.Join(errs...); err != nil {
		return o, &cli.UsageError{Err: err}
	}
	return o, nil
}

// variables returns the settings in environ by flag. It skips empty variables, which is how Compose
// files pass unset ones. Unknown variables are noted for a warning.
func (o *origins) variables(flags *pflag.FlagSet, environ []string) map[string]given {
	out := make(map[string]given)
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if !strings.HasPrefix(name, cli.EnvPrefix) || slices.Contains(clientVariables, name) {
			continue
		}
		key := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, cli.EnvPrefix)), "_", "-")
		set := strings.TrimSpace(value) != ""
		if isSetting(flags, key) {
			if set {
				out[key] = given{value, name}
			}
			continue
		}
		hint := kafkaHint(key, variableOf)
		o.unknown, o.hints[name] = append(o.unknown, name), hint
		if near := nearestSetting(flags, key); near != "" && hint == "" {
			o.meant[name] = variableOf(near)
		}
	}
	return out
}

// variableOf returns the name of a flag's variable.
func variableOf(flag string) string {
	return cli.EnvPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// isSetting reports whether key names one of start's settings.
func isSetting(flags *pflag.FlagSet, key string) bool {
	return key != "help" && key != "check" && flags.Lookup(key) != nil
}

// nearestSetting returns the setting of which key may be a misspelling.
func nearestSetting(flags *pflag.FlagSet, key string) string {
	var names []string
	flags.VisitAll(func(f *pflag.Flag) {
		if isSetting(flags, f.Name) {
			names = append(names, f.Name)
		}
	})
	return text.Nearest(strings.ReplaceAll(key, "_", "-"), names)
}

// loadFile reads the configuration file, if path is not empty. Values stay text even if YAML would
// read a number or a date: rack 010 is not rack 8. A key without a value is skipped.
func loadFile(flags *pflag.FlagSet, path string) (map[string]given, error) {
	if path == "" {
		return nil, nil
	}
	raw, err := os.ReadFile(path)
	if err == nil {
		raw, err = text.Decode(raw)
	}
	var nodes map[string]yaml.Node
	if err == nil {
		nodes, err = oneDocument(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("config file %s: %w", path, err)
	}
	values := make(map[string]given)
	var errs []error
	for key, node := range nodes {
		source := fmt.Sprintf("config file %s: line %d: %s", path, node.Line, key)
		words, ok := valuesOf(&node)
		switch {
		case key == "config" || !isSetting(flags, key):
			err := fmt.Errorf("config file %s: line %d: unknown key %q", path, node.Line, key)
			if hint := kafkaHint(key, func(name string) string { return name }); hint != "" {
				err = fmt.Errorf("%s is a Kafka setting: %s", source, hint)
			} else if near := nearestSetting(flags, key); near != "" {
				err = fmt.Errorf("%w, did you mean %q?", err, near)
			}
			errs = append(errs, err)
		case !ok || node.Kind == yaml.SequenceNode && flags.Lookup(key).Value.Type() != "stringSlice":
			errs = append(errs, fmt.Errorf("%s needs one value", source))
		case len(words) > 0:
			values[key] = given{cli.Joined(words), source}
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return values, errors.Join(errs...)
}

// oneDocument reads the keys of a YAML file. It rejects a second document, which would have no
// effect.
func oneDocument(raw []byte) (map[string]yaml.Node, error) {
	d := yaml.NewDecoder(bytes.NewReader(raw))
	var nodes map[string]yaml.Node
	switch err := d.Decode(&nodes); {
	case err == nil, errors.Is(err, io.EOF):
	case errors.As(err, new(*yaml.TypeError)): // not a mapping; the library's message quotes the file, which may contain passwords
		return nil, errors.New("it does not consist of settings like 'data-dir: /var/lib/chronik'; the file must be YAML, not Kafka's server.properties format")
	default:
		return nil, err
	}
	var more yaml.Node
	switch err := d.Decode(&more); {
	case errors.Is(err, io.EOF):
		return nodes, nil
	case err != nil:
		return nil, err
	case len(more.Content) == 1 && more.Content[0].Tag == "!!null":
		return nodes, nil
	}
	return nil, fmt.Errorf("line %d: a second document begins after ---: put all settings into one document", more.Line)
}

// valuesOf returns the literal text of a scalar or of the items of a list, and nothing for null. ok
// is false for any other node.
func valuesOf(node *yaml.Node) (words []string, ok bool) {
	switch node.Kind {
	case yaml.AliasNode:
		return valuesOf(node.Alias)
	case yaml.ScalarNode:
		if node.Tag == "!!null" {
			return nil, true
		}
		return []string{node.Value}, true
	case yaml.SequenceNode:
		for _, item := range node.Content {
			word, ok := valuesOf(item)
			if !ok || len(word) > 1 {
				return nil, false
			}
			words = append(words, word...)
		}
		return words, true
	default:
		return nil, false
	}
}
