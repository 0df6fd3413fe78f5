package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// limits lists the measurements, in table order, with their limits.
var limits = [...]figure{
	freshStart:  {What: "start of a fresh node to ready, median of 5", Unit: "ms", Limit: 300},
	freshMemory: {What: "resident memory of a fresh node", Unit: "MB", Limit: 60},
	idleMemory:  {What: "additional resident memory with 10,000 idle partitions", Unit: "MB", Limit: 100},
	crashStart:  {What: "start after kill -9 with 10,000 partitions and 1 GiB of data", Unit: "s", Limit: 5},
	loadMemory:  {What: "peak resident memory with a budget of 512 MiB while 8 clients write 2 GiB", Unit: "MiB", Limit: budgetBytes >> 20},
	firstWrite:  {What: "start of three fresh nodes to the first acks=all write to three replicas", Unit: "s", Limit: 5},
	idleCPU:     {What: "CPU usage of each of three idle nodes, 3,000 partitions with three replicas", Unit: "% of a core", Limit: 5},
	creation:    {What: "creation of 10,000 partitions with three replicas", Unit: "s", Limit: 60},
	topicCost:   {What: "CPU time to create topic 10,000, relative to topic 100", Unit: "times", Limit: 2},
}

const (
	freshStart = iota
	freshMemory
	idleMemory
	crashStart
	loadMemory
	firstWrite
	idleCPU
	creation
	topicCost
)

// figure is one row of the table. Measured and Limit are in Unit.
type figure struct {
	What     string  `json:"what"`
	Unit     string  `json:"unit"`
	Measured float64 `json:"measured"`
	Limit    float64 `json:"limit"`
}

// figures are in the order of limits.
type figures []figure

// missed returns an error that names the figures above their limits.
func (fs figures) missed() error {
	var all []string
	for _, f := range fs {
		if f.Measured > f.Limit {
			all = append(all, fmt.Sprintf("%s: %.2f %s, the limit is %g %s", f.What, f.Measured, f.Unit, f.Limit, f.Unit))
		}
	}
	if len(all) == 0 {
		return nil
	}
	return errors.New("above the limit: " + strings.Join(all, "; "))
}

// table writes the figures as a human-readable table.
func (fs figures) table(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "what\tmeasured\tlimit")
	for _, f := range fs {
		fmt.Fprintf(t, "%s\t%.2f %s\t%g\n", f.What, f.Measured, f.Unit, f.Limit)
	}
	return t.Flush()
}
