package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/access"
	"chronik/protocol/adminapi"
)

// Addresses returns the target's admin APIs, each with a port. If a settings file lists only
// brokers, Addresses first checks over the network that the admin API belongs to their cluster.
func (f *AdminFlags) Addresses() ([]string, error) {
	list, source := f.Addr, adminAPI.flag
	var t *target
	if list == "" {
		var err error
		switch t, err = f.Access.resolve(adminAPI, ""); {
		case errors.Is(err, os.ErrNotExist) && !f.Access.Given():
			// "doctor ready" may run before the node has written the file in CHRONIK_COMMAND_CONFIG.
			// Requests that need the file still fail.
			t = &target{addresses: cmp.Or(adminAPI.fromEnvironment(), DefaultAdmin), source: source}
		case err != nil:
			return nil, err
		}
		list, source = t.addresses, t.source
	}
	all, err := Addresses(list, DefaultAdminPort)
	if err != nil {
		return nil, Usagef("%s: %w", source, err)
	}
	if t != nil && t.guessed {
		for _, addr := range all {
			if err := f.checkSameCluster(addr, &t.file); err != nil {
				return nil, fmt.Errorf("%s lists no admin API, and %s cannot be used instead: %w; give --admin, or add %s to the file",
					t.file.name, addr, err, access.AdminServers)
			}
		}
		t.guessed = false
	}
	return all, nil
}

// checkSameCluster fails unless the admin API at addr belongs to the cluster of the file's brokers.
func (f *AdminFlags) checkSameCluster(addr string, file *settingsFile) error {
	client, err := f.Access.Client()
	if err != nil {
		return err
	}
	ctx := context.Background() // each request below has a timeout
	probe := *f
	probe.Addr = addr
	var cluster adminapi.Cluster
	if err := probe.Get(ctx, "/api/v1/cluster", &cluster); err != nil {
		return err
	}
	// Comparing addresses works while the brokers are down. A loopback address identifies a broker
	// only to its own machine.
	for i := range cluster.Nodes {
		if broker := cluster.Nodes[i].KafkaAddr; file.lists(kafkaAPI, broker) && (IsRemote(broker) || !IsRemote(addr)) {
			return nil
		}
	}
	id, err := clusterID(ctx, file.Settings[access.Bootstrap], client)
	if err != nil {
		return fmt.Errorf("its cluster does not advertise %s, and no broker responds there: %w", file.Settings[access.Bootstrap], err)
	}
	if id != cluster.ClusterID {
		return errors.New("it belongs to another cluster")
	}
	return nil
}

func clusterID(ctx context.Context, brokers string, client *access.Client) (string, error) {
	seeds, err := Addresses(brokers, DefaultPort)
	if err != nil {
		return "", err
	}
	seed, err := firstToRespond(ctx, seeds, client.Options())
	if err != nil {
		return "", err
	}
	c, err := kgo.NewClient(append(client.Options(), kgo.SeedBrokers(seed), kgo.ClientID(clientID))...)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
	defer cancel()
	metadata, err := kadm.NewClient(c).BrokerMetadata(ctx)
	return metadata.Cluster, err
}

// kafkaProbeTimeout bounds the request with which isKafkaPort identifies a broker.
const kafkaProbeTimeout = 2 * time.Second

// isKafkaPort reports whether an HTTP request failed because a Kafka broker listens at addr. A
// broker closes the connection when it receives HTTP.
func isKafkaPort(ctx context.Context, addr string, client *access.Client, httpErr error) bool {
	if !slices.ContainsFunc([]error{io.EOF, syscall.ECONNRESET, syscall.EPIPE}, func(closed error) bool { return errors.Is(httpErr, closed) }) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaProbeTimeout)
	defer cancel()
	_, err := firstToRespond(ctx, []string{addr}, client.Options())
	_, rejected := errors.AsType[*kerr.Error](err)
	return err == nil || rejected || strings.HasSuffix(addr, ":"+DefaultPort)
}

// OwnAdminAddress returns where this machine reaches an admin API that listens at an address,
// empty if that is unknown.
func OwnAdminAddress(listen string) string {
	host, port, err := net.SplitHostPort(strings.TrimSpace(listen))
	if err != nil || port == "0" {
		return ""
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1" // Go's wildcard listeners accept IPv4 and IPv6
	}
	return net.JoinHostPort(host, port)
}

// Address returns the only one of them.
func (f *AdminFlags) Address() (string, error) {
	all, err := f.Addresses()
	if err == nil && len(all) > 1 {
		err = Usagef("--admin names %d addresses, one is enough here", len(all))
	}
	if err != nil {
		return "", err
	}
	return all[0], nil
}
