package handlers

import "github.com/twmb/franz-go/pkg/kmsg"

func (*Handler) authorizeHeartbeat(a *permissions, q *kmsg.HeartbeatRequest) restricted {
	return a.requireGroup(toRead, q.Group, q)
}
