package e2e

import (
	"context"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metricsql"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/health/doctor"
	"chronik/actors/serve/certs/certstest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// labels are those of one series; __name__ is its name.
type labels map[string]string

const nameLabel = "__name__"

// Goal: the dashboard and the alert rules name only metrics and labels that nodes
// really have. Method: three nodes take records and a group, answer an error and
// suffer a fault; each selector of each expression must find a series in what they
// then serve as metrics, and each label that is grouped by or shown must be there.
func TestDashboardAndAlertsFindTheirMetrics(t *testing.T) {
	tier.Integration(t)
	nodes := startCluster(t)
	exercise(t, nodes)
	series := []labels{{nameLabel: "up", "job": "chronik", "instance": "n"}} // Prometheus makes it
	for _, b := range nodes {
		series = append(series, scrape(t, b)...)
	}
	found := expressions(t)
	require.Greater(t, len(found), 60)
	for _, e := range found {
		require.NoError(t, e.check(series), "%s: %s", e.where, e.text)
	}
	// The check itself refuses what is not there.
	for _, bad := range []string{
		`chronik_nothing`, `chronik_conn_open{topic="a"}`, `chronik_kafka_requests_total{api="Nothing"}`, `sum by (topic) (chronik_conn_open)`, `sum(`,
	} {
		require.Error(t, (&expression{text: bad}).check(series), bad)
	}
	require.Error(t, (&expression{text: `chronik_conn_open`, shown: []string{"topic"}}).check(series))
}

// Goal: an alert fires for everything that the doctor can find. Method: a rule names each kind;
// a silent node does not answer Prometheus either, and a cut link has its own metric.
func TestEachFindingHasAnAlert(t *testing.T) {
	var rules strings.Builder
	for _, e := range expressions(t) {
		if strings.HasPrefix(e.where, "alert ") {
			fmt.Fprintln(&rules, e.text)
		}
	}
	for _, kind := range doctor.Kinds() {
		want := fmt.Sprintf(`chronik_doctor_found{kind=%q}`, kind)
		if kind == adminapi.KindCutLink {
			want = "chronik_link_up == 0"
		}
		require.Equal(t, 1, strings.Count(rules.String(), want), kind)
	}
	require.Contains(t, rules.String(), `up{job="chronik"} == 0`)
}

// startCluster starts an in-process cluster of three nodes with a TLS listener and fault injection.
func startCluster(t *testing.T) []*broker.Broker {
	t.Helper()
	pair := certstest.New(t).Issue(t, pkix.Name{CommonName: "node"}, time.Hour)
	return brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:0"}, {Name: "SSL", Addr: "127.0.0.1:0"}}
		cfg.KafkaTLS, cfg.Chaos = broker.KafkaTLS{Cert: pair.Cert, Key: pair.Key}, true
	}).Nodes
}

// exercise has the nodes do what the rarer metrics tell of.
func exercise(t *testing.T, nodes []*broker.Broker) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	var seeds []string
	for _, b := range nodes {
		seeds = append(seeds, b.Addrs().Kafka)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(t, err)
	defer cl.Close()
	admin := kadm.NewClient(cl)
	eventually(t, "the topic is there", func() bool { // which may take longer than one request
		_, err := admin.CreateTopic(ctx, 6, 3, nil, "orders")
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
	})
	_, err = admin.CreateTopic(ctx, 1, 3, nil, "no/name")
	require.ErrorIs(t, err, kerr.InvalidTopicException)
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("hello")}).FirstErr())
	for cl.PollFetches(ctx).NumRecords() == 0 {
		require.NoError(t, ctx.Err())
	}
	require.NoError(t, cl.CommitUncommittedOffsets(ctx))
	t.Setenv("CHRONIK_ADMIN", nodes[0].Addrs().Admin)
	chronik(t, "", strings.Fields("chaos inject --target discovery --fault slow --delay 1ms --for 5m")...).ok(t)
}

// scrape returns the series that a node serves, as Prometheus stores them.
func scrape(t *testing.T, b *broker.Broker) (out []labels) {
	t.Helper()
	_, page := httpGet(t, "http://"+b.Addrs().Admin+"/metrics", nil, "")
	reference := readFile(t, "../../../../docs/reference/metrics.md")
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(page))
	require.NoError(t, err)
	for name, f := range families {
		if strings.HasPrefix(name, "chronik_") {
			requireInReference(t, reference, f)
		}
		for _, m := range f.Metric {
			add := func(suffix string, more ...string) {
				l := labels{nameLabel: name + suffix, "instance": b.Addrs().Admin, "job": "chronik"}
				for _, p := range m.Label {
					l[p.GetName()] = p.GetValue()
				}
				for i := 0; i < len(more); i += 2 {
					l[more[i]] = more[i+1]
				}
				out = append(out, l)
			}
			if f.GetType() != dto.MetricType_HISTOGRAM {
				add("")
				continue
			}
			add("_sum")
			add("_count")
			add("_bucket", "le", "+Inf")
		}
	}
	return out
}

// requireInReference checks the generated reference, which is read from the source, against a metric
// that a node really serves.
func requireInReference(t *testing.T, reference string, f *dto.MetricFamily) {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| `" + f.GetName() + "` \\| (\\w+) \\| (.*?) \\|").FindStringSubmatch(reference)
	require.NotNil(t, row, "the reference lacks %s", f.GetName())
	require.Equal(t, strings.ToLower(f.GetType().String()), row[1], f.GetName())
	var served []string
	for _, l := range f.Metric[0].Label {
		served = append(served, l.GetName())
	}
	require.ElementsMatch(t, served, regexp.MustCompile(`\w+`).FindAllString(row[2], -1), f.GetName())
}

// expression is a query in one of the files.
type expression struct {
	where, text string
	shown       []string // labels that its legend or annotations name
}

var (
	legendLabel     = regexp.MustCompile(`\{\{(\w+)\}\}`)
	annotationLabel = regexp.MustCompile(`\$labels\.(\w+)`)
	variableQuery   = regexp.MustCompile(`^label_values\((\w+), (\w+)\)$`)
)

func names(re *regexp.Regexp, text string) (out []string) {
	for _, m := range re.FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
	}
	return out
}

func expressions(t *testing.T) (out []expression) {
	t.Helper()
	var dashboard struct {
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(readFile(t, "../../monitoring/grafana.json")), &dashboard))
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			m := variableQuery.FindStringSubmatch(v.Query)
			require.NotNil(t, m, v.Query)
			out = append(out, expression{"variable " + v.Name, m[1], m[2:]})
		}
	}
	fill := strings.NewReplacer("$__rate_interval", "5m", "$instance", ".*")
	for _, p := range dashboard.Panels {
		for _, q := range p.Targets {
			out = append(out, expression{"panel " + p.Title, fill.Replace(q.Expr), names(legendLabel, q.LegendFormat)})
		}
	}
	var rules struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations map[string]string
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(readFile(t, "../../monitoring/alerts.yml")), &rules))
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			text := strings.Join(slices.Collect(maps.Values(r.Annotations)), " ")
			out = append(out, expression{"alert " + r.Alert, r.Expr, names(annotationLabel, text)})
		}
	}
	return out
}

// check fails if a selector finds nothing or a label is on no series that is found.
func (e *expression) check(series []labels) error {
	parsed, err := metricsql.Parse(e.text)
	if err != nil {
		return err
	}
	needed := slices.Clone(e.shown)
	var found []labels
	metricsql.VisitAll(parsed, func(x metricsql.Expr) {
		switch x := x.(type) {
		case *metricsql.ModifierExpr:
			needed = append(needed, x.Args...)
		case *metricsql.MetricExpr:
			here := slices.DeleteFunc(slices.Clone(series), func(l labels) bool { return !l.match(x.LabelFilters) })
			if len(here) == 0 {
				err = fmt.Errorf("no series of a node fits %s", x.AppendString(nil))
			}
			found = append(found, here...)
		}
	})
	for _, name := range needed {
		if !slices.ContainsFunc(found, func(l labels) bool { return l[name] != "" }) && err == nil {
			err = fmt.Errorf("no series has the label %s", name)
		}
	}
	return err
}

func (l labels) match(filters []metricsql.LabelFilter) bool {
	for _, f := range filters {
		value, has := l[f.Label]
		fits := value == f.Value
		if f.IsRegexp {
			fits = regexp.MustCompile("^(?:" + f.Value + ")$").MatchString(value)
		}
		if !has || fits == f.IsNegative {
			return false
		}
	}
	return true
}
