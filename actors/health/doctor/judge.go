package doctor

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol"
	"chronik/protocol/adminapi"
)

// symptom becomes a finding once it has persisted for the duration in lasts.
type symptom struct {
	adminapi.Finding
	lasts time.Duration
	// state distinguishes symptoms with the same subject. A change of state restarts the duration.
	state string
}

// judge returns the current symptoms.
func judge(f *Facts) []symptom {
	var out []symptom
	for _, p := range f.Unreached {
		out = append(out, judgeLink(f, p))
	}
	for i := range f.Actors {
		out = append(out, judgeActor(f.Now, &f.Actors[i]))
	}
	for i := range f.Shards {
		out = append(out, judgeShard(f, &f.Shards[i])...)
	}
	for i := range f.Groups {
		out = append(out, judgeGroup(&f.Groups[i])...)
	}
	for i := range f.Transactions {
		out = append(out, judgeTransaction(&f.Transactions[i]))
	}
	return append(out, slices.Concat(judgeSettings(f), judgeRequests(f), judgeCredits(f), judgeDisk(f), judgeClock(f), judgeCompaction(f), judgeQuotas(f), judgeCertificates(f), judgeSecurity(f), judgeRacks(f.Racks))...)
}

// judgeLink reports an unreachable peer. The subject is the link if a third node reaches both ends,
// and otherwise the peer, which may be down: [Merge] then folds the finding into its silence.
func judgeLink(f *Facts, p Peer) symptom {
	s := symptom{lasts: linkFor, Finding: adminapi.Finding{
		Kind: adminapi.KindCutLink, Subject: fmt.Sprintf("node %d", p.ID),
		Problem: fmt.Sprintf("%s cannot reach %s: that node is down, or the network between them has failed", f.Names.Nodes(f.Node), Names{p.ID: p.Name}.Nodes(p.ID)),
		Advice:  "check that the node is running, and that each of the two can connect to the other's Raft address",
	}}
	if p.Via != 0 {
		a, b := min(f.Node, p.ID), max(f.Node, p.ID)
		s.Subject = fmt.Sprintf("link %d-%d", a, b)
		s.Problem = fmt.Sprintf("the network between %s and %s has failed: they cannot reach each other, but %s reaches both",
			f.Names.Nodes(a), f.Names.Nodes(b), f.Names.Nodes(p.Via))
		s.Advice = "make sure that each node can connect to the other's Raft address: check firewalls, routes and cables"
	}
	return s
}

func judgeActor(now time.Time, a *Actor) symptom {
	s := symptom{Finding: adminapi.Finding{Kind: adminapi.KindStuckActor, Subject: a.Name, Since: now.Add(-a.Waited)}}
	duty := s.place()
	if a.Waited < StuckAfter {
		s.Kind, s.lasts, s.Since = adminapi.KindHotMailbox, hotFor, time.Time{}
		s.Problem = fmt.Sprintf("actor %s%s is overloaded: its messages wait longer than %v", a.Name, duty, HotAfter)
		s.Advice = "check the node's CPU usage and its busiest clients; move partitions or leaders to other nodes with 'chronik cluster rebalance'"
		return s
	}
	why := ""
	switch a.Cause {
	case runtime.InTurn:
		why = "is blocked while processing a message"
		s.Advice = "its stack trace shows what it waits for; if it does not recover, restart the node and report a bug with the stack trace"
	case runtime.Injected:
		why = "is stalled by an injected fault"
		s.Advice = "run 'chronik chaos clear' to remove the fault"
	case runtime.Failed:
		why = "has failed and is waiting to be restarted"
		s.Advice = "see the node's log for the cause"
	case runtime.NoWorker:
		why = "is runnable but gets no CPU time"
		s.Advice = "check the machine's CPU usage; if it is idle, restart the node and report a bug"
	}
	s.Problem = fmt.Sprintf("actor %s%s %s", a.Name, duty, why)
	return s
}

// place sets the shard or partition that the subject's actor serves, and returns a description of
// its role.
func (s *symptom) place() string {
	class, rest, _ := strings.Cut(s.Subject, "/")
	switch class {
	case "commit":
		id, _, _ := strings.Cut(rest, ".")
		s.Shard, _ = strconv.ParseUint(id, 10, 64)
		return fmt.Sprintf(", which commits the appends of shard %d,", s.Shard)
	case "partition":
		name, _, _ := strings.Cut(rest, "@")
		topic, index, _ := strings.Cut(name, "/")
		s.Topics = topicOf(topic, index)
		return ", which handles writes to its partition,"
	case "coordinator":
		index, _, _ := strings.Cut(rest, ".")
		s.Topics = topicOf("__consumer_offsets", index)
		return ", which coordinates consumer groups,"
	case "link":
		return ", which communicates with another node,"
	}
	return ""
}

func topicOf(topic, index string) []adminapi.TopicPartitions {
	n, err := strconv.ParseInt(index, 10, 32)
	if err != nil {
		return nil
	}
	return []adminapi.TopicPartitions{{Topic: topic, Partitions: []int32{int32(n)}}}
}

func judgeShard(f *Facts, sh *Shard) (out []symptom) {
	add := func(kind, problem, advice string, lasts time.Duration) *symptom {
		out = append(out, symptom{lasts: lasts, Finding: adminapi.Finding{
			Kind: kind, Subject: fmt.Sprintf("shard %d", sh.ID), Shard: sh.ID, Problem: problem, Advice: advice,
		}})
		return &out[len(out)-1]
	}
	if sh.Leaderless != "" {
		advice := "enough voters are available for an election: check the other findings and the network between those nodes"
		if sh.Lost {
			advice = "bring " + f.Names.Nodes(sh.Away...) + " back online; " + f.WithoutThem
		}
		s := add(adminapi.KindLeaderless, sh.Leaderless, advice, leaderlessFor)
		if sh.Lost {
			s.Missing = sh.Away
		}
	}
	for _, fault := range sh.Faults {
		add(adminapi.KindDamaged, fault, "see the nodes' logs for the affected files; 'chronik cluster status' shows when the replica is intact again", 0).state = fault
	}
	if sh.Waited >= AppendAfter {
		add(adminapi.KindLostAppend, fmt.Sprintf("appends to shard %d are not being committed", sh.ID),
			"check the other findings, the disk, and the network to the shard's other replicas", 0).Since = f.Now.Add(-sh.Waited)
	}
	if problem, advice, away := replicas(sh, f.Names); problem != "" {
		add(adminapi.KindUnderReplicated, problem, advice, replicasFor).Missing = away
	}
	return out
}

// replicas describes the voters that are missing or out of sync, if this node leads the shard. away
// lists the unresponsive voters, if they are the only problem.
func replicas(sh *Shard, names Names) (problem, advice string, away []int32) {
	voters, known, behind := 0, false, false
	var missing []string
	for _, r := range sh.Replicas {
		if r.Role != "voter" {
			continue
		}
		voters++
		if r.InSync == nil {
			continue
		}
		known = true
		switch {
		case *r.InSync:
		case !isBehind(&r):
			missing, away = append(missing, names.Nodes(r.Node)+" does not respond"), append(away, r.Node)
		default:
			behind = true
			missing = append(missing, names.Nodes(r.Node)+" is lagging")
		}
	}
	if behind || voters < sh.Factor {
		away = nil
	}
	switch {
	case !known || len(missing) == 0 && voters >= sh.Factor:
		return "", "", nil
	case len(missing) == 0:
		return fmt.Sprintf("shard %d (%s) has only %d of %d replicas", sh.ID, sh.Kind, voters, sh.Factor),
			"start a node that can host a replica, or wait until the new replica has caught up", nil
	}
	return fmt.Sprintf("shard %d (%s) has %d of %d replicas in sync: %s", sh.ID, sh.Kind, voters-len(missing), max(voters, sh.Factor), strings.Join(missing, ", ")),
		"start the node, or check its load and disk; if it is permanently lost, run 'chronik cluster remove' to replace its replicas", away
}

// judgeGroup judges a classic group by its state, because a rebalance stops it. A large group of the
// consumer protocol may reconcile all the time, so only its members are judged.
func judgeGroup(g *Group) (out []symptom) {
	group := adminapi.Finding{Kind: adminapi.KindStalledGroup, Subject: g.Group, Groups: []string{g.Group}}
	if g.State == groupfsm.PreparingRebalance || g.State == groupfsm.CompletingRebalance {
		group.Problem = fmt.Sprintf("group %s is stuck rebalancing: its members receive no records", g.Group)
		group.Advice = "run 'chronik why' with the group's id; members may have stopped polling, or keep joining and leaving"
		return []symptom{{Finding: group, lasts: rebalanceFor, state: "rebalancing"}}
	}
	if g.Awaited != "" {
		one := group
		one.Problem = fmt.Sprintf("a member of group %s holds up its rebalance: the partitions that must move are not being read", g.Group)
		one.Advice = "run 'chronik why' with the group's id; the member may have stopped polling"
		out = append(out, symptom{Finding: one, lasts: rebalanceFor, state: fmt.Sprintf("%s until %d", g.Awaited, g.DeadlineMs)})
	}
	for _, c := range g.Behind {
		one := group
		one.Subject = fmt.Sprintf("%s on %s-%d", g.Group, c.Topic, c.Partition)
		one.Problem = fmt.Sprintf("group %s has members but makes no progress in %s-%d: its committed offset stays at %d although there are newer records", g.Group, c.Topic, c.Partition, c.Offset)
		one.Advice = "run 'chronik why' with the group's id; the consumer may be stuck on a record, be paused, or not commit offsets"
		one.Topics = topicOf(c.Topic, strconv.Itoa(int(c.Partition)))
		out = append(out, symptom{Finding: one, lasts: behindFor, state: strconv.FormatInt(c.Offset, 10)})
	}
	return out
}

func judgeTransaction(t *Transaction) symptom {
	s := symptom{Finding: adminapi.Finding{Kind: adminapi.KindHangingTxn, Subject: t.ID, Since: t.Since, Topics: t.Partitions}}
	first := &t.Partitions[0]
	place := fmt.Sprintf("%s-%d", first.Topic, first.Partitions[0])
	if t.ID != "" {
		outcome := "aborted"
		if t.Commit {
			outcome = "committed"
		}
		s.Problem = fmt.Sprintf("the transaction of %s was %s, but its marker cannot be written to %s: its producer and read_committed consumers are blocked", t.ID, outcome, place)
		s.Advice = "check the other findings: the partition needs a leader that accepts writes; 'chronik txn describe' lists all partitions of the transaction"
		return s
	}
	s.lasts, s.Subject = hangingFor, fmt.Sprintf("producer %d in %s", t.Producer, place)
	s.Problem = fmt.Sprintf("a transaction of producer %d is hanging in %s: read_committed consumers are blocked at offset %d, and no coordinator will end it",
		t.Producer, place, t.Offset)
	s.Advice = fmt.Sprintf("run 'chronik txn abort --topic %s --partition %d --producer %d'", first.Topic, first.Partitions[0], t.Producer)
	return s
}

func judgeRequests(f *Facts) (out []symptom) {
	for _, r := range f.Requests {
		waited := f.Now.Sub(r.Since)
		switch r.API {
		case protocol.JoinGroup, protocol.SyncGroup:
			continue // these wait for other members; judgeGroup covers them
		case protocol.Fetch:
			if waited < FetchAfter {
				continue
			}
		default:
			if waited < AnswerAfter {
				continue
			}
		}
		out = append(out, symptom{Finding: adminapi.Finding{
			Kind: adminapi.KindLostRequest, Subject: r.Client.String(), Since: r.Since,
			Problem: fmt.Sprintf("client %s (%q) is still waiting for the response to its %v request", r.Client, r.ClientID, r.API),
			Advice:  "check the other findings; if there are none, the response was lost: restart the client and report a bug",
		}})
	}
	return out
}

func judgeCredits(f *Facts) []symptom {
	lost := f.Credits.InUse - f.Credits.Held
	if lost <= 0 {
		return nil
	}
	return []symptom{{lasts: leakFor, Finding: adminapi.Finding{
		Kind: adminapi.KindCreditLeak, Subject: "requests",
		Problem: "request memory is reserved, but no request in flight uses it: clients will be blocked when it runs out",
		Advice:  "restart the node before then, and report a bug with its log",
	}}}
}

func judgeDisk(f *Facts) []symptom {
	if f.Disk.Full {
		return append(judgeSpeed(f), symptom{Finding: adminapi.Finding{
			Kind: adminapi.KindFullDisk, Subject: "data directory",
			Problem: "the node's disk is nearly full: it rejects writes to the partitions that it leads",
			Advice:  "delete or trim topics, shorten their retention, or enlarge the disk; writes then resume automatically",
		}})
	}
	return judgeSpeed(f)
}

func judgeSpeed(f *Facts) []symptom {
	s := symptom{lasts: slowFor, Finding: adminapi.Finding{
		Kind: adminapi.KindSlowDisk, Subject: "write-ahead log",
		Problem: fmt.Sprintf("the disk of the write-ahead log is slow: an fsync takes longer than %v", FsyncLimit),
		Advice:  "check the disk's health and other processes that use it; every write to the node's shards waits for it",
	}}
	switch {
	case f.Disk.Writing >= WriteLimit:
		s.lasts, s.Since = 0, f.Now.Add(-f.Disk.Writing)
	case f.Disk.Fsync < FsyncLimit:
		return nil
	}
	return []symptom{s}
}
