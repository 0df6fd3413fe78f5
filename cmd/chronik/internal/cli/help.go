package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pretty "github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/pflag"
)

// groupAnnotation is the flag annotation that holds a group's title and position.
const groupAnnotation = "chronik_flag_group"

// FlagGroup lists the named flags under their own title in help, such as "Storage". Groups appear
// in the order of their first FlagGroup call, after the flags without a group. It panics if a flag
// is not defined.
func FlagGroup(flags *pflag.FlagSet, title string, names ...string) {
	position := 1
	flags.VisitAll(func(f *pflag.Flag) {
		_, p := groupOf(f)
		position = max(position, p+1)
	})
	for _, name := range names {
		if err := flags.SetAnnotation(name, groupAnnotation, []string{title, strconv.Itoa(position)}); err != nil {
			panic(err)
		}
	}
}

func groupOf(f *pflag.Flag) (title string, position int) {
	a := f.Annotations[groupAnnotation]
	if a == nil {
		return "", 0
	}
	position, _ = strconv.Atoi(a[1])
	return a[0], position
}

// FlagSection is the visible flags of one group. Title is empty for flags without a group.
type FlagSection struct {
	Title string
	Flags []*pflag.Flag

	position int
}

// FlagSections returns the visible flags by group, in the order of help.
func FlagSections(flags *pflag.FlagSet) []FlagSection {
	var sections []FlagSection
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		title, position := groupOf(f)
		i := slices.IndexFunc(sections, func(s FlagSection) bool { return s.Title == title })
		if i < 0 {
			i, sections = len(sections), append(sections, FlagSection{Title: title, position: position})
		}
		sections[i].Flags = append(sections[i].Flags, f)
		sections[i].position = min(sections[i].position, position)
	})
	slices.SortFunc(sections, func(a, b FlagSection) int { return cmp.Compare(a.position, b.position) })
	return sections
}

// DescribeFlag returns a flag's syntax, such as "-p, --partition list", and its help text. The
// text ends with the default, unless that is a zero value or the text already states one.
func DescribeFlag(f *pflag.Flag) (syntax, usage string) {
	value, usage := pflag.UnquoteUsage(f)
	switch kind := f.Value.Type(); {
	case kind == "bool":
		value = ""
	case strings.Contains(f.Usage, "`"): // the text names the value
	case strings.HasSuffix(kind, "Slice"):
		value = "list"
	case kind == "stringArray":
		value = "string"
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		value = "int"
	}
	syntax = strings.TrimSpace("--" + f.Name + " " + value)
	if f.Shorthand != "" {
		syntax = "-" + f.Shorthand + ", " + syntax
	}
	zero := slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue)
	stated := strings.Contains(usage, "(default") || strings.Contains(usage, "; default")
	if !zero && !stated {
		def := f.DefValue
		if strings.HasSuffix(f.Value.Type(), "Slice") || f.Value.Type() == "stringArray" {
			def = strings.Trim(def, "[]")
		} else if strings.ContainsAny(def, " \t\n") {
			def = strconv.Quote(def)
		}
		usage += " (default " + def + ")"
	}
	return syntax, usage
}

// FlagHelp formats the visible flags by group, wrapped to a width in columns.
func FlagHelp(flags *pflag.FlagSet, columns int) string {
	var blocks []string
	for _, s := range FlagSections(flags) {
		title := "Flags:"
		if s.Title != "" {
			title = s.Title + " flags:"
		}
		blocks = append(blocks, title+"\n"+s.table(columns))
	}
	return strings.Join(blocks, "\n\n")
}

func (s FlagSection) table(columns int) string {
	syntaxes, usages, width := make([]string, len(s.Flags)), make([]string, len(s.Flags)), 0
	for i, f := range s.Flags {
		if syntaxes[i], usages[i] = DescribeFlag(f); f.Shorthand == "" {
			syntaxes[i] = "    " + syntaxes[i]
		}
		width = max(width, len(syntaxes[i]))
	}
	var lines []string
	for i, syntax := range syntaxes {
		for line := range strings.SplitSeq(pretty.WrapSoft(usages[i], max(columns-width-5, 30)), "\n") {
			lines = append(lines, strings.TrimRight(fmt.Sprintf("  %-*s   %s", width, syntax, line), " "))
			syntax = ""
		}
	}
	return strings.Join(lines, "\n")
}
