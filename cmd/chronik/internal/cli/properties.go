package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/protocol/text"
)

// clientKeys are producer and consumer settings that have a flag. Other commands skip them
// silently. They are not applied, because an application's file would make a command commit that
// application's offsets or fence its producer.
var clientKeys = map[string]struct{ command, flag string }{
	"group.id":               {"consume", "group"},
	"auto.offset.reset":      {"consume", "from-beginning"},
	"acks":                   {"produce", "acks"},
	"compression.type":       {"produce", "compression"},
	"enable.idempotence":     {"produce", "idempotent"},
	"transactional.id":       {"produce", "transactional-id"},
	"transaction.timeout.ms": {"produce", "transaction-timeout"},
	"delivery.timeout.ms":    {"produce", "delivery-timeout"},
}

// applyOtherKeys handles the keys of a file that do not configure the connection: it applies
// isolation.level and warns of the others.
func applyOtherKeys(cmd *cobra.Command, file *settingsFile) error {
	var ignored []string
	for _, key := range file.OtherKeys() {
		known, ok := clientKeys[key]
		switch {
		case key == "isolation.level":
			if err := setIsolation(cmd, file.Settings[key]); err != nil {
				return fmt.Errorf("%s: %w", file.name, err)
			}
		case !ok:
			ignored = append(ignored, access.DescribeKey(key))
		case cmd.Name() == known.command && !cmd.Flags().Changed(known.flag):
			ignored = append(ignored, fmt.Sprintf("%s (use --%s)", key, known.flag))
		}
	}
	if len(ignored) > 0 {
		text.Fprintf(cmd.ErrOrStderr(), "warning: ignoring keys of %s: %s\n", file.name, strings.Join(ignored, ", "))
	}
	return nil
}

// setIsolation makes isolation.level the default of --read-committed, if the command has that flag.
func setIsolation(cmd *cobra.Command, level string) error {
	flag := cmd.Flags().Lookup("read-committed")
	switch {
	case flag == nil || flag.Changed || strings.EqualFold(level, "read_uncommitted"):
		return nil
	case strings.EqualFold(level, "read_committed"):
		return flag.Value.Set("true")
	}
	return errors.New("isolation.level must be read_committed or read_uncommitted")
}
