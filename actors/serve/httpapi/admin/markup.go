package admin

import (
	"time"

	"chronik/actors/health/doctor"
	"chronik/protocol/text"
)

// markup builds the HTML of the status page.
type markup struct{ text.Markup }

// some writes the first five items of a list, and notes if there are more.
func (m *markup) some(before, format string, items []string) {
	const most = 5
	for i, item := range items[:min(len(items), most)] {
		if i > 0 {
			before = ", "
		}
		m.WriteString(before)
		m.Add(format, item)
	}
	if len(items) > most {
		m.WriteString(" and more")
	}
}

// table begins a table; columns that begin with # hold numbers.
func (m *markup) table(columns ...string) {
	m.Add(`<div class="wide"><table><tr>`)
	for _, c := range columns {
		if c[0] == '#' {
			m.Add(`<th class="n">%s`, c[1:])
		} else {
			m.Add(`<th>%s`, c)
		}
	}
	m.Add("\n")
}

func counted(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return thousands(int64(n)) + " " + what + "s"
}

func rateText(perSecond float64) string {
	if perSecond < 0.5 {
		return ""
	}
	return thousands(int64(perSecond + 0.5))
}

// markup returns the page.
func (d *pageData) markup() string {
	title := "not ready"
	if d.Problem == "" {
		title = "healthy"
		if n := len(d.Findings); n > 0 {
			title = counted(n, "finding")
		}
	}
	m := new(markup)
	m.Add("<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" content=\"width=device-width\">\n" +
		"<meta http-equiv=\"refresh\" content=\"10\">\n")
	m.Add("<title>%s · Chronik</title>\n<style>", title)
	m.WriteString(pageStyle)
	m.Add("</style>\n<h1>Chronik</h1>\n")
	if d.Problem != "" {
		m.Add("<section class=\"wrong\"><h2>Cluster status is unavailable</h2><p>%s</p></section>\n", d.Problem)
	} else {
		c := d.Cluster
		names := doctor.Names{}
		for _, n := range c.Nodes {
			names[n.ID] = n.Label
		}
		m.Add("<p>cluster %s · %s · %s · %s · reported by <bdi>%s</bdi></p>\n", c.ClusterID,
			counted(len(c.Nodes), "node"), counted(c.Topics, "topic"), counted(c.Partitions, "partition"), names.Nodes(c.Node))
		d.addFindings(m)
		d.addNodes(m)
		d.addGroups(m)
		d.addTxns(m)
		d.addTopics(m)
	}
	m.Add(`
<p class="small"><a href="metrics">metrics</a> · <a href="api/v1/overview">this page as JSON</a> · <a href="debug/pprof/">profiles</a> ·` +
		` command line: <code>chronik cluster status</code>, <code>chronik doctor check</code></p>
`)
	return m.String()
}

func (d *pageData) addFindings(m *markup) {
	for _, f := range d.Findings {
		m.Add("<section class=\"wrong\">\n<h2>%s</h2>\n<p><b>Next step:</b> %s</p>\n<p class=\"small\">%s", f.Problem, f.Advice, f.Kind)
		if !f.Since.IsZero() {
			m.Add(" · since %s", f.Since.Local().Format(time.DateTime))
		}
		if len(f.Shards) > 0 {
			m.Add(" · %s", counted(len(f.Shards), "shard"))
		}
		topics := make([]string, len(f.Topics))
		for i, t := range f.Topics {
			topics[i] = t.Topic
		}
		m.some(" · affects topics ", "%s", topics)
		m.some(" · groups ", "<bdi>%s</bdi>", f.Groups)
		m.Add("</p>\n</section>\n")
	}
	if len(d.Findings) == 0 {
		m.Add("<section class=\"well\"><h2>No problems found</h2></section>\n")
	}
	for _, n := range d.Notes {
		m.Add("<p class=\"small\">%s</p>\n", n)
	}
}

func (d *pageData) addNodes(m *markup) {
	m.Add("\n<h2>Nodes</h2>\n")
	m.table("Node", "Name", "State", "Kafka address", "#Leaders", "#Replicas", "Version")
	for i := range d.Cluster.Nodes {
		n := &d.Cluster.Nodes[i]
		m.Add("<tr><td>%d<td><bdi>%s</bdi><td>", n.ID, n.Label)
		switch {
		case n.Fenced:
			m.Add("<b>down</b>")
		case !n.LinkUp:
			m.Add("<b>unreachable</b>")
		case n.Cordoned:
			m.Add("drained")
		default:
			m.Add("up")
		}
		m.Add("<td>%s<td class=\"n\">%d<td class=\"n\">%d<td>%s\n", n.KafkaAddr, n.Leads, n.Replicas, n.Version)
	}
	m.Add("</table></div>\n")
}

func (d *pageData) addGroups(m *markup) {
	m.Add("\n<h2>Consumer groups</h2>\n")
	if len(d.Groups) == 0 {
		m.Add("<p>No committed offsets found.</p>\n")
		return
	}
	m.table("Group", "State", "#Members", "Topic", "#Lag", "#Time lag")
	for _, g := range d.Groups {
		m.Add("<tr><td><bdi>%s</bdi><td>%s<td class=\"n\">%d<td>%s<td class=\"n\">%s<td class=\"n\">%s\n",
			g.Group, g.State, g.Members, g.Topic, thousands(g.Lag), timeLagText(g))
	}
	m.Add("</table></div>\n")
	if d.MoreGroups > 0 {
		m.Add("<p class=\"small\">%d more with less lag: <code>chronik group list</code></p>\n", d.MoreGroups)
	}
}

func (d *pageData) addTxns(m *markup) {
	m.Add("\n<h2>Transactions</h2>\n")
	if d.Txns.Open == 0 {
		m.Add("<p>No open transactions.</p>\n")
		return
	}
	oldest := time.Duration(d.Txns.OldestSeconds * float64(time.Second)).Round(time.Second)
	m.Add("<p>%s open, the oldest for %s: <code>chronik txn list --open</code></p>\n", thousands(int64(d.Txns.Open)), oldest.String())
}

func (d *pageData) addTopics(m *markup) {
	m.Add("\n<h2>Topics</h2>\n")
	switch {
	case len(d.Topics) > 0:
	case d.Cluster.Topics > 0:
		m.Add("<p>No reachable node leads a partition.</p>\n")
		return
	default:
		m.Add("<p>No topics yet. Create one: <code>echo hello | chronik produce greetings</code></p>\n")
		return
	}
	m.table("Topic", "#Partitions", "#Size", "#Produced", "#Fetched", "#Produced/s", "#Fetched/s")
	for i := range d.Topics {
		t := &d.Topics[i]
		m.Add("<tr><td>%s<td class=\"n\">%d<td class=\"n\">%s<td class=\"n\">%s<td class=\"n\">%s<td class=\"n\">%s<td class=\"n\">%s\n", t.Topic, t.Partitions,
			sizeText(t.Bytes), thousands(t.RecordsIn), thousands(t.RecordsOut), rateText(t.InRate), rateText(t.OutRate))
	}
	m.Add("</table></div>\n<p class=\"small\">Produced and Fetched count records since the nodes started.")
	if d.MoreTopics > 0 {
		m.Add(" %d more topics with less traffic: <code>chronik topic list</code>", d.MoreTopics)
	}
	m.Add("</p>\n")
}
