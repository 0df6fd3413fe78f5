package handlers

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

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
		f.Set(reflect.ValueOf(new(clusterDenied)))
	}
	switch q := req.(type) {
	case *kmsg.CreateACLsRequest:
		for range q.Creations {
			out := kmsg.NewCreateACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = code, new(clusterDenied)
			resp := resp.(*kmsg.CreateACLsResponse)
			resp.Results = append(resp.Results, out)
		}
	case *kmsg.DeleteACLsRequest:
		for range q.Filters {
			out := kmsg.NewDeleteACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = code, new(clusterDenied)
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
				p.Partition, p.ErrorCode, p.ErrorMessage = index, code, new(clusterDenied)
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
				p.Partition, p.ErrorCode, p.ErrorMessage = q.Topics[i].Partitions[j].Partition, code, new(clusterDenied)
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
