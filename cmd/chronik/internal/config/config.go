// Package config implements "chronik config": it shows and changes the defaults of a cluster, and
// the dynamic configuration of brokers and groups.
package config

import (
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the config command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "config", Short: "Manage cluster defaults and broker and group configs", GroupID: cli.GroupClient,
		Long: `Manage the settings that can change while the cluster runs. Without --broker, --group or
--logger, a command applies to the cluster's defaults. For a topic, see 'chronik topic'.

The first value that is set applies: that of the topic, group or broker, the cluster's
default, the node's flag, and the built-in default.`,
		Example: `  chronik config set log.retention.ms=30d num.partitions=6
  chronik config set --group billing consumer.session.timeout.ms=10s
  chronik config list
  chronik config describe --all
  chronik config delete num.partitions`,
	}, newList(), newDescribe(), newSet(), newDelete())
}

// flags select a resource.
type flags struct {
	cli.ClientFlags
	broker, logger int32
	group          string
}

func (f *flags) add(cmd *cobra.Command, jsonUsage string) {
	f.Add(cmd, jsonUsage)
	cmd.Flags().Int32Var(&f.broker, "broker", 0, "the broker with this `id`")
	cmd.Flags().StringVarP(&f.group, "group", "g", "", "the consumer group with this `name`; it need not exist")
	cmd.Flags().Int32Var(&f.logger, "logger", 0, "the log level of the broker with this `id`, until it restarts")
}

func (f *flags) resource(cmd *cobra.Command) (r cli.ConfigResource, err error) {
	switch given := cmd.Flags().Changed; {
	case cli.CountGiven(given("broker"), given("group"), given("logger")) > 1:
		return r, cli.Usagef("give only one of --broker, --group and --logger")
	case f.broker < 0 || f.logger < 0:
		return r, cli.Usagef("a broker id must not be negative")
	case given("broker"):
		return brokerResource(f.broker), nil
	case given("logger"):
		return cli.ConfigResource{Type: kmsg.ConfigResourceTypeBrokerLogger, Name: strconv.Itoa(int(f.logger))}, nil
	case given("group") && f.group == "":
		return r, cli.Usagef("--group is empty")
	case given("group"):
		return cli.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: f.group}, nil
	}
	return cli.ClusterDefaults, nil
}

func brokerResource(id int32) cli.ConfigResource {
	return cli.ConfigResource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(id))}
}
