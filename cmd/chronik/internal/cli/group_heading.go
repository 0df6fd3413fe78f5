package cli

import (
	"fmt"
	"time"

	"chronik/protocol/adminapi"
)

// GroupHeading describes a group in one line.
func GroupHeading(g *adminapi.GroupSummary) string {
	return fmt.Sprintf("group %s (%s): %s, %s, watched by node %d since %s",
		g.Group, g.Type, g.State, Count(g.Members, "member"), g.Coordinator, g.WatchedSince.Local().Format(time.DateTime))
}
