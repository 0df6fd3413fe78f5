package main

import (
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/bench"
)

//go:embed kafka/pom.xml
var kafkaPOM []byte

// kafkaShipped are the settings in the config/server.properties that Apache
// Kafka is shipped with, beyond addresses and directories.
var kafkaShipped = map[string]string{
	"num.network.threads": "3", "num.io.threads": "8", "socket.send.buffer.bytes": "102400", "socket.receive.buffer.bytes": "102400",
	"socket.request.max.bytes": "104857600", "num.partitions": "1", "num.recovery.threads.per.data.dir": "2",
	"offsets.topic.replication.factor": "1", "share.coordinator.state.topic.replication.factor": "1", "share.coordinator.state.topic.min.isr": "1",
	"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
	"log.retention.hours": "168", "log.segment.bytes": "1073741824", "log.retention.check.interval.ms": "300000",
}

// kafkaJVM are the options that Kafka's start scripts give to Java.
var kafkaJVM = []string{
	"-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
	"-Djava.awt.headless=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
}

// fetchKafka gets Kafka's jars with Maven into a directory and returns its
// version.
func fetchKafka(ctx context.Context, dir string) (version string, err error) {
	if err := os.WriteFile(filepath.Join(dir, "pom.xml"), kafkaPOM, 0o600); err != nil {
		return "", err
	}
	if _, err := command(ctx, dir, "mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+filepath.Join(dir, "libs"), "-DincludeScope=runtime"); err != nil {
		return "", err
	}
	jars, err := filepath.Glob(filepath.Join(dir, "libs", "kafka_2.13-*.jar"))
	if err != nil || len(jars) != 1 {
		return "", fmt.Errorf("kafka's jar: %v, %w", jars, err)
	}
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(jars[0]), "kafka_2.13-"), ".jar"), nil
}

// kafkaProperties returns the configuration of node i, from 0.
func kafkaProperties(i int, client, quorum []string, dataDir string, settings map[string]string, e *encryption) string {
	all := maps.Clone(kafkaShipped)
	maps.Copy(all, settings)
	var voters []string
	for v, addr := range quorum {
		voters = append(voters, fmt.Sprintf("%d@%s", v+1, addr))
	}
	maps.Copy(all, map[string]string{
		"process.roles": "broker,controller", "node.id": fmt.Sprint(i + 1), "controller.quorum.voters": strings.Join(voters, ","),
		"listeners":            "PLAINTEXT://" + client[i] + ",CONTROLLER://" + quorum[i],
		"advertised.listeners": "PLAINTEXT://" + client[i], "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "PLAINTEXT",
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT", "log.dirs": dataDir,
	})
	e.kafka(all)
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&b, "%s=%s\n", k, all[k])
	}
	return b.String()
}

// startKafka starts a cluster of Kafka nodes in a new directory below work.
func startKafka(ctx context.Context, work, libs string, nodes int, settings map[string]string, e *encryption) (*server, error) {
	var id [16]byte
	rand.Read(id[:])
	java := append(append([]string{"java"}, kafkaJVM...), "-cp", filepath.Join(libs, "*"))
	return startCluster(work, "kafka", nodes, func(ds *daemons, s *server, quorum []string) error {
		s.encryption = e
		for i := range nodes {
			file := filepath.Join(ds.dir, fmt.Sprintf("server-%d.properties", i))
			s.configs = append(s.configs, kafkaProperties(i, s.bootstrap, quorum, filepath.Join(ds.dir, fmt.Sprintf("data-%d", i)), settings, e))
			if err := os.WriteFile(file, []byte(s.configs[i]), 0o600); err != nil {
				return err
			}
			format := append(slices.Clone(java), "kafka.tools.StorageTool", "format", clusterID(id), "-c", file)
			if _, err := command(ctx, ds.dir, format...); err != nil {
				return err
			}
			d, err := startDaemon(ds.dir, fmt.Sprintf("kafka-%d", i), append(slices.Clone(java), "kafka.Kafka", file)...)
			if err != nil {
				return err
			}
			ds.all = append(ds.all, d)
		}
		return ds.await(ctx, func(ctx context.Context) error { return brokersUp(ctx, s.bootstrap, e) })
	})
}

// brokersUp fails unless all brokers of a cluster know each other.
func brokersUp(ctx context.Context, addrs []string, e *encryption) error {
	c, err := kgo.NewClient(append(e.reached(bench.Config{}).Client, kgo.SeedBrokers(addrs...))...)
	if err != nil {
		return err
	}
	defer c.Close()
	up, err := kadm.NewClient(c).ListBrokers(ctx)
	if err == nil && len(up) != len(addrs) {
		err = fmt.Errorf("%d of %d brokers are up", len(up), len(addrs))
	}
	return err
}

// clusterID returns the argument that sets a new cluster's ID. It is one word, because an ID may
// begin with a hyphen.
func clusterID(id [16]byte) string {
	return "--cluster-id=" + base64.RawURLEncoding.EncodeToString(id[:])
}
