package handlers

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
)

// Kafka's error messages.
const (
	clusterRefusal = "Cluster authorization failed."
	topicRefusal   = "Topic authorization failed."
)

// refusesWhole reports whether the client lacks all cluster permissions of an API that is
// authorized as a whole. One of them is enough.
func (h *Handler) refusesWhole(r *conn.Request, api *API) bool {
	if !api.Whole || !h.guards(r.Conn) {
		return false
	}
	a := h.rightsOf(r)
	for _, need := range api.Needs[1:] {
		if a.sees(need.Operation, need.Type, authz.ClusterName) {
			return false
		}
	}
	return !a.mayToCluster(api.Needs[0].Operation)
}

// wholeRefusal returns the response to a denied request, with the error at the top level and in
// each item, wherever the API has a field for it. It returns nil if it does not know where the
// error goes: an empty response would report success.
func (h *Handler) wholeRefusal(req kmsg.Request) kmsg.Response {
	code := h.count(kerr.ClusterAuthorizationFailed)
	resp := req.ResponseKind()
	v := reflect.ValueOf(resp).Elem()
	top := v.FieldByName("ErrorCode")
	if top.IsValid() {
		top.SetInt(int64(code))
	}
	if f := v.FieldByName("ErrorMessage"); f.IsValid() {
		f.Set(reflect.ValueOf(new(clusterRefusal)))
	}
	switch q := req.(type) {
	case *kmsg.CreateACLsRequest:
		for range q.Creations {
			out := kmsg.NewCreateACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = code, new(clusterRefusal)
			resp := resp.(*kmsg.CreateACLsResponse)
			resp.Results = append(resp.Results, out)
		}
	case *kmsg.DeleteACLsRequest:
		for range q.Filters {
			out := kmsg.NewDeleteACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = code, new(clusterRefusal)
			resp := resp.(*kmsg.DeleteACLsResponse)
			resp.Results = append(resp.Results, out)
		}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		refuseUsers(q, resp.(*kmsg.AlterUserSCRAMCredentialsResponse), code)
	case *kmsg.ElectLeadersRequest:
		for i := range q.Topics {
			out := kmsg.NewElectLeadersResponseTopic()
			out.Topic = q.Topics[i].Topic
			for _, index := range q.Topics[i].Partitions {
				p := kmsg.NewElectLeadersResponseTopicPartition()
				p.Partition, p.ErrorCode, p.ErrorMessage = index, code, new(clusterRefusal)
				out.Partitions = append(out.Partitions, p)
			}
			resp := resp.(*kmsg.ElectLeadersResponse)
			resp.Topics = append(resp.Topics, out)
		}
	case *kmsg.AlterPartitionAssignmentsRequest:
		for i := range q.Topics {
			out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
			out.Topic = q.Topics[i].Topic
			for j := range q.Topics[i].Partitions {
				p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
				p.Partition, p.ErrorCode, p.ErrorMessage = q.Topics[i].Partitions[j].Partition, code, new(clusterRefusal)
				out.Partitions = append(out.Partitions, p)
			}
			resp := resp.(*kmsg.AlterPartitionAssignmentsResponse)
			resp.Topics = append(resp.Topics, out)
		}
	case *kmsg.WriteTxnMarkersRequest:
		refuseMarkers(q, resp.(*kmsg.WriteTxnMarkersResponse), code)
	default:
		if !top.IsValid() {
			return nil
		}
	}
	return resp
}

func refuseUsers(q *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse, code int16) {
	var users []string
	for i := range q.Deletions {
		users = append(users, q.Deletions[i].Name)
	}
	for i := range q.Upsertions {
		users = append(users, q.Upsertions[i].Name)
	}
	for _, user := range once(users, itself) {
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User, out.ErrorCode, out.ErrorMessage = user, code, new(clusterRefusal)
		resp.Results = append(resp.Results, out)
	}
}

func refuseMarkers(q *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse, code int16) {
	for i := range q.Markers {
		out := kmsg.NewWriteTxnMarkersResponseMarker()
		out.ProducerID = q.Markers[i].ProducerID
		for j := range q.Markers[i].Topics {
			t := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			t.Topic = q.Markers[i].Topics[j].Topic
			for _, index := range q.Markers[i].Topics[j].Partitions {
				p := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
				p.Partition, p.ErrorCode = index, code
				t.Partitions = append(t.Partitions, p)
			}
			out.Topics = append(out.Topics, t)
		}
		resp.Markers = append(resp.Markers, out)
	}
}
