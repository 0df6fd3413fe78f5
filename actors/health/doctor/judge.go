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
		out = append(out, judgeLink(f.Node, p))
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
	return append(out, slices.Concat(judgeSettings(f), judgeRequests(f), judgeCredits(f), judgeDisk(f), judgeClock(f), judgeCompaction(f), judgeCertificates(f), judgeSecurity(f), judgeRacks(f.Racks))...)
}

// judgeLink reports an unreachable peer. The subject is the link if a third node reaches both ends,
// and otherwise the peer, which may be down: [Merge] then folds the finding into its silence.
func judgeLink(self int32, p Peer) symptom {
	s := symptom{lasts: linkFor, Finding: adminapi.Finding{
		Kind: adminapi.KindCutLink, Subject: fmt.Sprintf("node %d", p.ID),
		Problem: fmt.Sprintf("node %d does not reach node %d (%s): that one is down, or the network between them fails", self, p.ID, p.Name),
		Advice:  "see if it runs, and if the raft addresses of both can be reached from the other's machine",
	}}
	if p.Via != 0 {
		a, b := min(self, p.ID), max(self, p.ID)
		s.Subject = fmt.Sprintf("link %d-%d", a, b)
		s.Problem = fmt.Sprintf("the network between nodes %d and %d fails: they do not reach each other, and node %d reaches both", a, b, p.Via)
		s.Advice = "see if the raft addresses of both can be reached from the other's machine: look at firewalls, routes and cables"
	}
	return s
}

func judgeActor(now time.Time, a *Actor) symptom {
	s := symptom{Finding: adminapi.Finding{Kind: adminapi.KindStuckActor, Subject: a.Name, Since: now.Add(-a.Waited)}}
	duty := s.place()
	if a.Waited < StuckAfter {
		s.Kind, s.lasts, s.Since = adminapi.KindHotMailbox, hotFor, time.Time{}
		s.Problem = fmt.Sprintf("actor %s%s gets more than it can handle: messages wait for longer than %v", a.Name, duty, HotAfter)
		s.Advice = "look at the load of the node's processors and at who sends so much; move partitions or leaders to other nodes ('chronik cluster rebalance')"
		return s
	}
	why := ""
	switch a.Cause {
	case runtime.InTurn:
		why = "has not ended its turn"
		s.Advice = "its stack says what it waits for; if it does not recover, restart the node, and report the stack"
	case runtime.Injected:
		why = "is stalled by an injected fault"
		s.Advice = "'chronik chaos clear' ends the fault"
	case runtime.Failed:
		why = "has failed and waits for its restart"
		s.Advice = "the node's log says why it failed"
	case runtime.NoWorker:
		why = "is ready and gets no processor"
		s.Advice = "look at the load of the machine; if it has none, restart the node, and report this"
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
		return ", which takes the appends of its partition,"
	case "coordinator":
		index, _, _ := strings.Cut(rest, ".")
		s.Topics = topicOf("__consumer_offsets", index)
		return ", which coordinates consumer groups,"
	case "link":
		return ", which speaks to another node,"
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
		advice := "enough of its voters are there to elect one: look at the other findings, and at the network between those nodes"
		if sh.Lost {
			advice = "start the nodes again that are away; " + f.WithoutThem
		}
		s := add(adminapi.KindLeaderless, sh.Leaderless, advice, leaderlessFor)
		if sh.Lost {
			s.Missing = sh.Away
		}
	}
	for _, fault := range sh.Faults {
		add(adminapi.KindDamaged, fault, "the nodes' logs name the files; 'chronik cluster status' shows when they are whole again", 0).state = fault
	}
	if sh.Waited >= AppendAfter {
		add(adminapi.KindLostAppend, fmt.Sprintf("what was appended to shard %d gets no outcome", sh.ID),
			"look at the other findings, at the disk, and at the links to the shard's other replicas", 0).Since = f.Now.Add(-sh.Waited)
	}
	if problem, advice, away := replicas(sh); problem != "" {
		add(adminapi.KindUnderReplicated, problem, advice, replicasFor).Missing = away
	}
	return out
}

// replicas describes the voters that are missing or out of sync, if this node leads the shard. away
// lists the unresponsive voters, if they are the only problem.
func replicas(sh *Shard) (problem, advice string, away []int32) {
	voters, told, behind := 0, false, false
	var missing []string
	for _, r := range sh.Replicas {
		if r.Role != "voter" {
			continue
		}
		voters++
		if r.InSync == nil {
			continue
		}
		told = true
		switch {
		case *r.InSync:
		case !isBehind(&r):
			missing, away = append(missing, fmt.Sprintf("node %d does not answer", r.Node)), append(away, r.Node)
		default:
			behind = true
			missing = append(missing, fmt.Sprintf("node %d is behind", r.Node))
		}
	}
	if behind || voters < sh.Factor {
		away = nil
	}
	switch {
	case !told || len(missing) == 0 && voters >= sh.Factor:
		return "", "", nil
	case len(missing) == 0:
		return fmt.Sprintf("shard %d (%s) has %d of the %d replicas that it wants", sh.ID, sh.Kind, voters, sh.Factor),
			"start a node that can take a replica, or wait until a new one is filled", nil
	}
	return fmt.Sprintf("shard %d (%s) has %d of %d replicas in sync: %s", sh.ID, sh.Kind, voters-len(missing), max(voters, sh.Factor), strings.Join(missing, ", ")),
		"start the node again, or look at its load and disk; if it is lost, 'chronik cluster remove' has others take its place", away
}

func judgeGroup(g *Group) (out []symptom) {
	group := adminapi.Finding{Kind: adminapi.KindStalledGroup, Subject: g.Group, Groups: []string{g.Group}}
	if g.State != groupfsm.Stable {
		group.Problem = fmt.Sprintf("group %s rebalances and does not come to an end: its members get nothing", g.Group)
		group.Advice = "look for members that do not come back to poll, or that come and go ('chronik group describe')"
		return []symptom{{Finding: group, lasts: rebalanceFor, state: "rebalancing"}}
	}
	for _, c := range g.Behind {
		one := group
		one.Subject = fmt.Sprintf("%s on %s-%d", g.Group, c.Topic, c.Partition)
		one.Problem = fmt.Sprintf("group %s has members and does not get on in %s-%d: it stays at offset %d, and there is more", g.Group, c.Topic, c.Partition, c.Offset)
		one.Advice = "look at the consumer: it may hang in one record, be paused, or not commit ('chronik group describe')"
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
		s.Problem = fmt.Sprintf("the transaction of %s was %s and cannot end in %s: consumers that read committed records wait there, and its producer cannot go on", t.ID, outcome, place)
		s.Advice = "look at the other findings: the partition needs a leader that takes records ('chronik txn describe' names all partitions)"
		return s
	}
	s.lasts, s.Subject = hangingFor, fmt.Sprintf("producer %d in %s", t.Producer, place)
	s.Problem = fmt.Sprintf("a transaction of producer %d hangs in %s: consumers that read committed records get nothing from offset %d on, and nobody will end it",
		t.Producer, place, t.Offset)
	s.Advice = fmt.Sprintf("'chronik txn abort --topic %s --partition %d --producer %d' ends it", first.Topic, first.Partitions[0], t.Producer)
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
			Problem: fmt.Sprintf("client %s (%q) waits for the answer to %v", r.Client, r.ClientID, r.API),
			Advice:  "look at the other findings; if there are none, an answer was lost: restart the client, and report this",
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
		Problem: "credits for requests are held and no request is in flight that has them: clients will wait when they run out",
		Advice:  "restart the node before that, and report this with its log",
	}}}
}

func judgeDisk(f *Facts) []symptom {
	if f.Disk.Full {
		return append(judgeSpeed(f), symptom{Finding: adminapi.Finding{
			Kind: adminapi.KindFullDisk, Subject: "data directory",
			Problem: "the node's disk is nearly full: it refuses all records for the partitions that it leads",
			Advice:  "make room: delete or trim topics, or shorten their retention, or give the disk more space; writing goes on by itself then",
		}})
	}
	return judgeSpeed(f)
}

func judgeSpeed(f *Facts) []symptom {
	s := symptom{lasts: slowFor, Finding: adminapi.Finding{
		Kind: adminapi.KindSlowDisk, Subject: "write-ahead log",
		Problem: fmt.Sprintf("the disk of the write-ahead log is slow: an fsync takes longer than %v", FsyncLimit),
		Advice:  "look at who else uses the disk, and at its health; all appends to the node's shards wait for it",
	}}
	switch {
	case f.Disk.Writing >= WriteLimit:
		s.lasts, s.Since = 0, f.Now.Add(-f.Disk.Writing)
	case f.Disk.Fsync < FsyncLimit:
		return nil
	}
	return []symptom{s}
}
