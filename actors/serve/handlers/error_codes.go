package handlers

import (
	"reflect"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// clusterErrors are the errors that are the cluster's fault: a correct client sees them too. All
// others are the client's fault or routine, such as a missing topic, a rebalancing group or an
// offset that retention has deleted.
var clusterErrors = []*kerr.Error{
	kerr.UnknownServerError, kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.KafkaStorageError,
	kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.NotEnoughReplicas, kerr.OffsetNotAvailable,
	kerr.CorruptMessage,
}

func isClusterFault(code int16) bool {
	return code != 0 && slices.ContainsFunc(clusterErrors, func(e *kerr.Error) bool { return e.Code == code })
}

// answered counts a request as failed if the cluster was at fault.
func (h *Handler) answered(r *conn.Request, failed bool) {
	if failed {
		h.apis[r.Header.Key].failed.Inc()
	}
}

// errorCodes locates the error codes of a type: in its own fields and in nested structures.
type errorCodes struct {
	own   []int
	inner []innerCodes
}

type innerCodes struct {
	field int
	codes *errorCodes
}

// codesByType caches errorCodesOf by response type.
var codesByType sync.Map

// anyErrorCode reports whether f is true for any error code of a response, including zeros.
func anyErrorCode(resp kmsg.Response, f func(int16) bool) bool {
	v := reflect.ValueOf(resp).Elem()
	known, ok := codesByType.Load(v.Type())
	if !ok {
		known, _ = codesByType.LoadOrStore(v.Type(), errorCodesOf(v.Type()))
	}
	codes := known.(*errorCodes)
	return codes != nil && codes.any(v, f)
}

func (c *errorCodes) any(v reflect.Value, f func(int16) bool) bool {
	for _, i := range c.own {
		if f(int16(v.Field(i).Int())) {
			return true
		}
	}
	for _, in := range c.inner {
		list := v.Field(in.field)
		for i := range list.Len() {
			if in.codes.any(list.Index(i), f) {
				return true
			}
		}
	}
	return false
}

// errorCodesOf returns nil for a type without error codes.
func errorCodesOf(t reflect.Type) *errorCodes {
	c := new(errorCodes)
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case f.Name == "ErrorCode" && f.Type.Kind() == reflect.Int16:
			c.own = append(c.own, i)
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			if in := errorCodesOf(f.Type.Elem()); in != nil {
				c.inner = append(c.inner, innerCodes{i, in})
			}
		}
	}
	if len(c.own)+len(c.inner) == 0 {
		return nil
	}
	return c
}
