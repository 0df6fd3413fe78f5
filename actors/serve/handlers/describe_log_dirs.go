package handlers

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// describeLogDirs serves DescribeLogDirs for this node's only directory.
//
// A partition's size includes records that are still only in memory. Logs hold only committed
// records, so the offset lag is always 0. A partition whose files cannot be read is omitted.
//
// Version notes: v3 adds a top-level error, v4 the disk's size and free space (KIP-827), v5 the
// cordoned flag, which is always false.
func (h *Handler) describeLogDirs(_ *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeLogDirsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	image := h.opts.Metadata.Image()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = h.opts.Config.DataDir
	dir.TotalBytes, dir.UsableBytes = -1, -1
	if total, usable, ok := h.opts.DiskUsage(); ok {
		dir.TotalBytes, dir.UsableBytes = total, usable
	}
	if q.Topics == nil {
		for t := range image.Topics() {
			dir.Topics = h.appendLogDirTopic(dir.Topics, t, nil)
		}
	}
	asked := partitionsOf(q.Topics, func(t *kmsg.DescribeLogDirsRequestTopic) (string, []int32) { return t.Topic, t.Partitions })
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		if t := image.Topic(name); t != nil {
			dir.Topics = h.appendLogDirTopic(dir.Topics, t, asked[name])
		}
	}
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}

// appendLogDirTopic adds the topic's local partitions. only is a sorted filter; nil selects all.
func (h *Handler) appendLogDirTopic(dst []kmsg.DescribeLogDirsResponseDirTopic, t *metafsm.Topic, only []int32) []kmsg.DescribeLogDirsResponseDirTopic {
	out := kmsg.NewDescribeLogDirsResponseDirTopic()
	out.Topic = t.Name
	for i := range t.Partitions {
		if _, asked := slices.BinarySearch(only, t.Partitions[i].Index); !asked && only != nil {
			continue
		}
		hd := h.opts.Partitions.Get(t.Partitions[i].ID)
		if hd == nil || hd.Log() == nil {
			continue
		}
		size, err := hd.Log().View().Bytes()
		if err != nil {
			continue
		}
		p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		p.Partition, p.Size = t.Partitions[i].Index, size
		out.Partitions = append(out.Partitions, p)
	}
	if len(out.Partitions) == 0 {
		return dst
	}
	return append(dst, out)
}
