package why

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/adminapi"
)

// missingACL reports the denials that keep the group's consumers from working.
func (a *analysis) missingACL() *cause {
	var c *cause
	topics := Topics(a.g)
	for _, d := range a.denials() {
		if !a.concernsGroup(d, topics) {
			continue
		}
		kind, name, user := strings.ToLower(d.Type.String()), a.name(d.Type, d.Name), a.principal(d.User)
		text := a.denial(d)
		parts := a.where(func(p *progress) bool { return d.Type == kmsg.ACLResourceTypeGroup || p.Topic == d.Name })
		if !a.isBlockedBy(d, parts) {
			if name != hiddenName {
				a.note("%s, but that does not stop the group", text)
			}
			continue
		}
		if c == nil {
			rule := fmt.Sprintf("%s read %s", arg(user), arg(kind+":"+name))
			c = &cause{
				kind: adminapi.CauseMissingACL, parts: parts, summary: fmt.Sprintf("User:%s may not read %s %s", user, kind, name),
				next: "if it should have access, run: chronik acl add " + rule,
			}
			if !a.known[d.Client] && (d.Type == kmsg.ACLResourceTypeTopic || d.Operation != kmsg.ACLOperationRead) {
				c.certainty = adminapi.Suspected // a tool that describes the group is denied in the same way
			}
			if d.ByDenyACL {
				c.next = "a deny ACL applies; to find it, run: chronik acl explain " + rule + " --host " + arg(d.Client.Host)
			}
		}
		c.hidden = c.hidden || name == hiddenName
		c.add("%s", text)
	}
	if c == nil && a.g.Type == "" {
		a.noteStrangers()
	}
	return c
}

// denials merges the denials of all nodes, the latest first.
func (a *analysis) denials() (out []*Denial) {
	merged := make(map[Access]*Denial)
	for _, d := range slices.SortedStableFunc(slices.Values(a.Denials), func(d, e Denial) int { return cmp.Compare(d.AgeMs, e.AgeMs) }) {
		if m := merged[d.Access]; m != nil {
			m.Count, m.FirstAgeMs = m.Count+d.Count, max(m.FirstAgeMs, d.FirstAgeMs)
		} else {
			merged[d.Access], out = &d, append(out, &d)
		}
	}
	return out
}

func (v Viewer) denial(d *Denial) string {
	return fmt.Sprintf("User:%s (%v) was denied %v on %s %s %s, last %v ago in %s", v.principal(d.User), d.Client, d.Operation,
		strings.ToLower(d.Type.String()), v.name(d.Type, d.Name), count(d.Count, "time"), round(millis(d.AgeMs)), d.API)
}

// noteStrangers notes the clients that keep being denied a topic's metadata. Nothing links them to a
// group that does not exist, but franz-go names its group to no broker until it may describe a topic.
func (a *analysis) noteStrangers() {
	for _, d := range a.denials() {
		if d.API == kmsg.Metadata.Name() && d.Count > 1 && millis(d.AgeMs) < longPatience && !a.hidesTopic(d.Name) {
			a.note("%s", a.denial(d))
		}
	}
}

// concernsGroup reports whether a denial is of the group, or of a topic that its consumers want.
func (a *analysis) concernsGroup(d *Denial, topics []string) bool {
	switch {
	case d.Type == kmsg.ACLResourceTypeGroup:
		return d.Name == a.g.Group
	case len(a.g.Members) > 0:
		return a.present[d.Client] && slices.Contains(topics, d.Name)
	}
	// A consumer that may not describe its topic may never get as far as joining.
	linked := a.known[d.Client] || slices.Contains(a.Seekers, d.Client) || millis(d.AgeMs) < longPatience && isNamedAfter(d.Client.ID, a.g.Group)
	return linked && (len(topics) == 0 || slices.Contains(topics, d.Name))
}

// isNamedAfter reports whether a client id is a group's id, optionally numbered as in billing-2 or
// Java's default, consumer-billing-2.
func isNamedAfter(clientID, group string) bool {
	name, numbered := strings.CutSuffix(strings.TrimRight(clientID, "0123456789"), "-")
	return clientID == group || numbered && (name == group || name == "consumer-"+group)
}

// isBlockedBy reports whether a denial explains a lack of progress in the partitions. It does not if
// the client is a stranger to a working group, or only shares its id and host with a member.
func (a *analysis) isBlockedBy(d *Denial, parts []*progress) bool {
	if len(a.g.Members) == 0 {
		return !slices.ContainsFunc(parts, func(p *progress) bool { return advancedSince(p, d) })
	}
	if !a.present[d.Client] {
		return false
	}
	users := make(map[bool]bool) // by whether a member's client fetches as the denied user
	for _, p := range parts {
		for _, n := range p.fetches {
			if n.Open && n.Client == d.Client {
				users[n.User == d.User] = true
			}
		}
	}
	return (users[true] || !users[false]) && (len(parts) == 0 || slices.ContainsFunc(parts, func(p *progress) bool {
		return (p.owner == nil || clientOf(p.owner) == d.Client) && !advancedSince(p, d)
	}))
}

// advancedSince reports whether an offset has recently advanced in spite of a denial.
func advancedSince(p *progress, d *Denial) bool {
	return p.isAdvancing() && p.still < millis(d.FirstAgeMs)
}

// throttledShare is the part of the last minute that a client must have been throttled for.
const throttledShare = 0.25

// quota reports the quotas that throttle the owners of partitions that are behind.
func (a *analysis) quota() *cause {
	var c *cause
	throttles := slices.Clone(a.Throttles)
	slices.SortStableFunc(throttles, func(t, u Throttle) int { return cmp.Compare(u.Share, t.Share) })
	for _, t := range throttles {
		parts := a.where(func(p *progress) bool {
			return (p.committed || p.isStalled()) && p.behind >= patience && p.isReadBy(t.ClientID, t.User)
		})
		if len(parts) == 0 || t.Share < throttledShare {
			continue
		}
		entity, limit := a.principal(t.Entity), a.principal(strconv.FormatFloat(t.Limit, 'f', -1, 64))
		if c == nil {
			c = &cause{
				kind: adminapi.CauseQuota, parts: parts, summary: fmt.Sprintf("the quota %s throttles client %q", t.Key, t.ClientID),
				next: fmt.Sprintf("raise the quota with 'chronik quota set', or give the consumer its own; to see which quotas apply, run: chronik quota explain --user %s --client-id %s",
					arg(a.principal(t.User)), arg(t.ClientID)),
			}
			c.add("%s", parts[0].stall())
		}
		c.add("client %q of User:%s was throttled for %.0f %% of the last minute by %s=%s of %s", t.ClientID, a.principal(t.User), 100*t.Share, t.Key, limit, entity)
	}
	return c
}

// isReadBy reports whether the partition's owner has a client id and a user. Only fetches show the
// user, and a throttled consumer may have none.
func (p *progress) isReadBy(clientID, user string) bool {
	if fetches := p.ownersFetches(); len(fetches) > 0 {
		return slices.ContainsFunc(fetches, func(n *Fetch) bool { return n.Client.ID == clientID && n.User == user })
	}
	return p.owner != nil && clientOf(p.owner).ID == clientID
}
