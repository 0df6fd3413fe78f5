// Command clients runs the client checklist with one Go client library:
//
//	clients franz-go|kafka-go|sarama
//	clients oauth
//	clients topic create NAME PARTITIONS
//	clients topic delete NAME
//	clients topic stored NAME RECORDS
//
// $BOOTSTRAP lists the brokers, separated by commas, and $FACTOR is the topics' replication factor
// (default 1). $SECURED.librdkafka.properties holds the settings for a secured cluster. If $FAULT
// is a command, franz-go also produces and consumes while that command kills brokers. At the first
// failed check, clients prints one line and exits with a non-zero code.
//
// The topic commands support the checks of other clients. Create and delete are for clients that
// cannot manage topics. Stored compares a topic's batches with the producers' settings.
package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

// limit bounds one run, so that a broker that never answers fails the check.
const limit = 3 * time.Minute

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	err := run(ctx, os.Args[1:])
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	addr := strings.Split(os.Getenv("BOOTSTRAP"), ",")
	if addr[0] == "" || len(args) == 0 {
		return fmt.Errorf("usage: BOOTSTRAP=HOST:PORT clients franz-go|kafka-go|sarama|topic")
	}
	if err := loadSecured(); err != nil {
		return err
	}
	switch args[0] {
	case "franz-go":
		return check(ctx, newFranz(addr))
	case "kafka-go":
		return check(ctx, newSegment(addr))
	case "sarama":
		c, err := newSarama(addr)
		if err != nil {
			return err
		}
		return check(ctx, c)
	case "oauth":
		return checkOAuth(ctx, addr)
	case "topic":
		return topic(ctx, addr, args[1:])
	}
	return fmt.Errorf("unknown client %q", args[0])
}

func topic(ctx context.Context, addr, args []string) error {
	c := newFranz(addr)
	switch {
	case len(args) == 3 && args[0] == "create":
		n, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		return c.Create(ctx, args[1], n)
	case len(args) == 2 && args[0] == "delete":
		return c.Delete(ctx, args[1])
	case len(args) == 3 && args[0] == "stored":
		n, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		return stored(ctx, addr, args[1], n)
	}
	return fmt.Errorf("usage: clients topic create NAME PARTITIONS | delete NAME | stored NAME RECORDS")
}

// factor is the replication factor of the topics.
func factor() int {
	n, err := strconv.Atoi(os.Getenv("FACTOR"))
	if err != nil {
		return 1
	}
	return n
}

// moduleVersion is the version of a dependency this program was built with.
func moduleVersion(path string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == path {
				return m.Version
			}
		}
	}
	return "unknown"
}
