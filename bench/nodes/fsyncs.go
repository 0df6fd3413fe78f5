package nodes

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
)

var fsyncMetrics = regexp.MustCompile(`(?m)^chronik_(?:wal_fsync_seconds_count|partlog_file_syncs_total) (\S+)$`)

// Fsyncs returns how many fsyncs of write-ahead logs and partitions the nodes have made.
func (c *Cluster) Fsyncs(ctx context.Context) (sum int64, err error) {
	for i := range c.nodes.Size() {
		url := "http://" + c.nodes.Addr(i, "admin") + "/metrics"
		page, err := get(ctx, url)
		if err != nil {
			return 0, err
		}
		found := fsyncMetrics.FindAllSubmatch(page, -1)
		if len(found) != 2 {
			return 0, fmt.Errorf("%s has %d of the 2 metrics that count fsyncs", url, len(found))
		}
		for _, m := range found {
			n, err := strconv.ParseFloat(string(m[1]), 64)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", url, err)
			}
			sum += int64(n)
		}
	}
	return sum, nil
}

func get(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}
