// Command stuck measures "chronik why" against a three-node cluster, with consumer processes of Java,
// librdkafka and franz-go. It stages situations with a known cause, of which 19 in 20 must be named
// first for each library, and runs healthy groups under churn, which must never get a cause.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/internal/process"
)

//go:embed clients
var sources embed.FS

var (
	binary    = flag.String("binary", "bin/chronik", "the chronik binary")
	installed = flag.String("clients", ".ci/work", "directory in which .ci/clients/run has installed java and confluent-kafka")
	libraries = flag.String("libraries", "java,librdkafka,franz-go", "client libraries to use")
	only      = flag.String("situations", ".", "regular expression for the situations to stage; empty for none")
	parallel  = flag.Int("parallel", 8, "situations that are staged at a time for each library")
	churnFor  = flag.Duration("churn", 20*time.Minute, "duration of the healthy churn; 0 for none")
	seed      = flag.Uint64("seed", 1, "seed of the churn")
	verbose   = flag.Bool("v", false, "print the diagnosis of every situation")
)

// operator is the name and the password of the user who requests the diagnoses. The consumers are
// anonymous.
const operator = "operator"

// world is a cluster and the commands that start a consumer of each library.
type world struct {
	dir           string
	cluster       *process.Cluster
	seeds, admins []string
	client        *kgo.Client
	admin         *kadm.Client
	commands      map[string][]string
}

func main() {
	log.SetFlags(log.Ltime)
	run := measure
	if flag.Parse(); flag.Arg(0) == "consumer" {
		run = func() error { return runConsumer(flag.Args()[1:]) }
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func measure() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "chronik-stuck-")
	if err != nil {
		return err
	}
	w := &world{dir: dir}
	w.cluster, err = process.NewCluster(ctx, process.ClusterOptions{Binary: *binary, Dir: dir, Nodes: 3, Flags: []string{
		"--super-users", "User:admin", "--allow-everyone-if-no-acl-found", "--group-consumer-max-session-timeout", "10m", "--memory", "512MiB",
	}})
	if err != nil {
		return err
	}
	err = w.start(ctx)
	if err == nil && *only != "" {
		err = w.stageAll(ctx)
	}
	if w.commands != nil && *churnFor > 0 {
		err = errors.Join(err, w.churn(ctx))
	}
	for _, i := range w.cluster.Members() {
		if w.cluster.Running(i) {
			err = errors.Join(err, w.cluster.Kill(i))
		}
	}
	if err != nil {
		return fmt.Errorf("%w\nthe consumers' logs are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

func (w *world) start(ctx context.Context) (err error) {
	if err := w.cluster.Start(ctx, w.cluster.Members()...); err != nil {
		return err
	}
	w.seeds = w.cluster.Seeds()
	for _, i := range w.cluster.Members() {
		w.admins = append(w.admins, w.cluster.Addr(i, "admin"))
	}
	if w.client, err = w.newClient(); err != nil {
		return err
	}
	w.admin = kadm.NewClient(w.client)
	created, err := w.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: operator, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: operator}})
	if err := errors.Join(err, created.Error()); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.CopyFS(w.dir, sources); err != nil {
		return err
	}
	w.commands = map[string][]string{
		"franz-go":   {self, "consumer"},
		"librdkafka": {filepath.Join(*installed, "venv/confluent/bin/python"), filepath.Join(w.dir, "clients/consumer.py")},
	}
	if strings.Contains(*libraries, "java") {
		if err = w.prepareJava(ctx); err != nil {
			w.commands = nil
		}
	}
	return err
}

func (w *world) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(w.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(time.Second),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))...)
}

// prepareJava compiles the Java consumer and archives its classes, which halves the cost of a start.
func (w *world) prepareJava(ctx context.Context) error {
	jars, jar, archive := filepath.Join(*installed, "java/dependency/*"), filepath.Join(w.dir, "member.jar"), filepath.Join(w.dir, "member.jsa")
	classes := filepath.Join(w.dir, "clients")
	for _, command := range [][]string{{"javac", "-cp", jars, filepath.Join(classes, "Member.java")}, {"jar", "cf", jar, "-C", classes, "."}} {
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", command[0], err, out)
		}
	}
	java := func(option string) []string {
		return []string{"java", option, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jar + ":" + jars, "Member"}
	}
	w.commands["java"] = java("-XX:ArchiveClassesAtExit=" + archive)
	err := w.run(ctx, "java", "warm-up", eager, func(s *stage) { s.healthy(consumer{sync: true}).stop() })
	w.commands["java"] = java("-XX:SharedArchiveFile=" + archive)
	return err
}
