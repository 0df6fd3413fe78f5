package start

import (
	_ "embed"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/golden"
)

//go:embed testdata/configuration.md
var referenceIntro string

func TestReferenceConfiguration(t *testing.T) {
	t.Parallel()
	var s settings
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	s.add(flags)
	rows := s.rows()
	var page strings.Builder
	page.WriteString(referenceIntro)
	line := func(cells ...string) { fmt.Fprintf(&page, "| %s |\n", strings.Join(cells, " | ")) }
	table := func(heading string, columns ...string) {
		fmt.Fprintf(&page, "\n%s\n\n", heading)
		line(columns...)
		page.WriteString(strings.Repeat("|--", len(columns)) + "|\n")
	}
	for _, section := range cli.FlagSections(flags)[1:] { // the first has only --config
		table("### "+section.Title+" settings", "Flag, variable and key", "Description", "Default", "Kafka equivalent")
		for _, f := range section.Flags {
			row := rows[slices.IndexFunc(rows, func(r setting) bool { return r.name == f.Name })]
			syntax, _ := cli.DescribeFlag(f)
			names := code(syntax) + "<br>" + code(variableOf(row.name)) + "<br>" + code(row.name)
			line(names, prose(strings.ReplaceAll(row.help, "`", "")), defaultText(&row, f), code(row.kafkaKey()))
		}
	}
	table(`## Topic configurations

Set these per topic with `+"`chronik topic create`, `chronik topic alter`"+` or any Kafka admin client.
The defaults are fixed: the Kafka broker setting in the last column cannot be changed.`,
		"Key", "Type", "Default", "Description", "Kafka broker setting")
	for _, k := range topicconfig.Keys() {
		line(code(k.Name), strings.ToLower(k.Type.String()), code(k.Default), prose(k.Doc), code(k.Synonym))
	}
	table(`## Dynamic broker configurations

Set these on a running cluster with `+"`chronik config`, `kafka-configs.sh`"+` or any Kafka admin client; see
[Dynamic configuration](../operations/configuration.md). All other broker configurations that DescribeConfigs reports are read-only.`,
		"Key", "Type", "Default", "Set for", "Description")
	for _, k := range topicconfig.BrokerKeys() {
		if k.Scope != topicconfig.Static {
			line(code(k.Name), strings.ToLower(k.Type.String()), code(k.Default), k.Scope.String(), prose(k.Doc))
		}
	}
	golden.Check(t, "docs/reference/configuration.md", page.String())
}

func defaultText(row *setting, f *pflag.Flag) string {
	const day = 24 * time.Hour
	switch d, _ := reflect.TypeAssert[time.Duration](row.value()); {
	case row.auto != "":
		return prose(row.auto)
	case d > 0 && d%day == 0:
		return code(fmt.Sprintf("%dd", d/day))
	case d > 0 && d%time.Minute == 0:
		return code(fmt.Sprintf("%dm", d/time.Minute))
	case f.DefValue == "" || f.DefValue == "[]":
		return "none"
	}
	return code(f.DefValue)
}

func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

// prose escapes text for a cell of a Markdown table.
var prose = strings.NewReplacer("|", `\|`, "*", `\*`, "__", `\_\_`, "<", "&lt;").Replace
