package doctor

import (
	"fmt"
	"slices"
	"strconv"

	metering "chronik/actors/serve/quota"
	"chronik/cluster/quota"
	"chronik/protocol/adminapi"
)

const (
	// throttledShare is the part of a minute for which a client must be throttled to be reported.
	throttledShare = 0.5
	// throttledMax bounds the findings about quotas.
	throttledMax = 20
)

// judgeQuotas reports each quota that holds a client back most of the time, with the client that
// it has throttled longest. The text has no share, because every change of it would be logged.
func judgeQuotas(f *Facts) (out []symptom) {
	seen := make(map[string]bool)
	clients := slices.DeleteFunc(slices.Clone(f.Throttled), func(t metering.Throttling) bool { return t.Share < throttledShare })
	slices.SortStableFunc(clients, func(a, b metering.Throttling) int { return a.Since.Compare(b.Since) })
	for i := 0; i < len(clients) && len(out) < throttledMax; i++ {
		t := &clients[i]
		subject := fmt.Sprintf("quota %s of %s", t.Key, t.Entity)
		if seen[subject] {
			continue
		}
		seen[subject] = true
		client := fmt.Sprintf("client %q of user %q", t.ClientID, t.User)
		if t.Key == quota.ConnectionCreationRate {
			client = "address " + t.Address
		}
		out = append(out, symptom{Finding: adminapi.Finding{
			Kind: adminapi.KindThrottled, Subject: subject, Since: t.Since,
			Problem: fmt.Sprintf("%s was throttled for at least half of the last minute by %s=%s of %s",
				client, t.Key, strconv.FormatFloat(t.Limit, 'f', -1, 64), t.Entity),
			Advice: fmt.Sprintf("if that is not intended, reduce the client's load or run 'chronik quota set %s %s=VALUE'", t.Entity.Flags(), t.Key),
		}})
	}
	return out
}
