package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"chronik/bench/report"
	"chronik/internal/machine"
)

// buildJetStream builds the server and the program that loads it into dir, and
// returns the server's version. source is the module's directory.
func buildJetStream(ctx context.Context, dir, source string) (version string, err error) {
	for name, pkg := range map[string]string{"nats-server": "github.com/nats-io/nats-server/v2", "load": "."} {
		if _, err := command(ctx, source, "go", "build", "-o", filepath.Join(dir, name), pkg); err != nil {
			return "", err
		}
	}
	out, err := command(ctx, dir, filepath.Join(dir, "nats-server"), "--version")
	return strings.TrimPrefix(strings.TrimSpace(out), "nats-server: "), err
}

// jetStreamConfig returns the configuration of node i, from 0.
func jetStreamConfig(i int, client, routes []string, dataDir string) string {
	text := fmt.Sprintf("server_name: n%d\nlisten: %q\njetstream { store_dir: %q, sync_interval: always }\n", i, client[i], dataDir)
	if len(client) == 1 {
		return text
	}
	var urls []string
	for _, r := range routes {
		urls = append(urls, fmt.Sprintf("%q", "nats://"+r))
	}
	return text + fmt.Sprintf("cluster { name: bench, listen: %q, routes: [%s] }\n", routes[i], strings.Join(urls, ", "))
}

// startJetStream starts a cluster in a new directory below work.
func startJetStream(ctx context.Context, work, bin string, nodes int) (*server, error) {
	return startCluster(work, "jetstream", nodes, func(ds *daemons, s *server, routes []string) error {
		for i := range nodes {
			file := filepath.Join(ds.dir, fmt.Sprintf("nats-%d.conf", i))
			s.configs = append(s.configs, jetStreamConfig(i, s.bootstrap, routes, filepath.Join(ds.dir, fmt.Sprintf("data-%d", i))))
			if err := os.WriteFile(file, []byte(s.configs[i]), 0o600); err != nil {
				return err
			}
			d, err := startDaemon(ds.dir, fmt.Sprintf("nats-%d", i), filepath.Join(bin, "nats-server"), "-c", file)
			if err != nil {
				return err
			}
			ds.all = append(ds.all, d)
		}
		return ds.await(ctx, func(ctx context.Context) error {
			for _, addr := range s.bootstrap {
				nc, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
				if err != nil {
					return err
				}
				nc.Close()
			}
			return nil
		})
	})
}

// loadJetStream runs one job with JetStream's own client.
func loadJetStream(ctx context.Context, bin string, s *server, j job) (res report.Result, err error) {
	c := j.cfg
	load := exec.CommandContext(ctx, filepath.Join(bin, "load"), "-url", "nats://"+strings.Join(s.bootstrap, ",nats://"),
		"-streams", fmt.Sprint(c.Partitions[0]), "-replicas", fmt.Sprint(len(s.bootstrap)), "-record-size", fmt.Sprint(c.Sizes[0].Max()),
		"-clients", fmt.Sprint(c.Clients[0]), "-concurrency", fmt.Sprint(max(c.Concurrency, c.Clients[0])),
		"-warm-up", c.WarmUp.String(), "-duration", c.Duration.String())
	var errOut strings.Builder
	load.Stderr = &errOut
	out, err := load.StdoutPipe()
	if err != nil {
		return res, err
	}
	if err := load.Start(); err != nil {
		return res, err
	}
	// The generator prints a line when measuring begins, one when it ends, and then the result.
	var cpu []time.Duration
	last := ""
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if last = lines.Text(); last == "now" {
			cpu = append(cpu, machine.CPU(s.pids()))
		}
	}
	if err := load.Wait(); err != nil {
		return res, fmt.Errorf("JetStream load generator: %w: %s", err, errOut.String())
	}
	if err := json.Unmarshal([]byte(last), &res); err != nil {
		return res, fmt.Errorf("parse the last line of the JetStream load generator: %q: %w", last, err)
	}
	if len(cpu) != 2 || res.Records == 0 {
		return res, errors.New("the JetStream load generator received no acknowledgement while measuring")
	}
	used := (cpu[1] - cpu[0]).Seconds()
	res.Server = &report.Usage{CPUSeconds: used, CPUPerMillion: used / float64(res.Records) * 1e6, Cores: used / res.Seconds, RSSMaxMB: float64(machine.RSS(s.pids())) / 1e6}
	return res, nil
}
