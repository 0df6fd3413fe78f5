package handlers

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// itemResult is the result of one item of a request.
type itemResult struct {
	err     *kerr.Error // nil for success
	message string
	topic   *metafsm.Topic
}

func rejection(e *kerr.Error, format string, args ...any) itemResult {
	return itemResult{err: e, message: fmt.Sprintf(format, args...)}
}

// fromResult converts a result of the metadata state machine.
func fromResult(res *metafsm.Result) itemResult {
	out := itemResult{message: res.Message, topic: res.Topic}
	if res.Code != 0 {
		out.err = kerr.TypedErrorForCode(res.Code)
	}
	return out
}

func placementError(err error) itemResult {
	if p, ok := errors.AsType[*placement.Error](err); ok {
		return itemResult{err: kerr.TypedErrorForCode(p.Code), message: p.Message}
	}
	return rejection(kerr.UnknownServerError, "%s", err.Error())
}

func fromError(err error) itemResult { return itemResult{err: codeOf(err), message: err.Error()} }

// propose applies a command to the metadata and returns its result.
func (h *Handler) propose(ctx context.Context, cmd metafsm.Command) itemResult {
	res, err := h.opts.Metadata.Propose(ctx, cmd)
	if err != nil {
		return fromError(err)
	}
	return fromResult(&res)
}

// report counts the error of a result and returns its code and message: 0 and nil for success.
func (h *Handler) report(res itemResult) (int16, *string) {
	if res.err == nil {
		return 0, nil
	}
	return h.count(res.err), new(res.message)
}

// messageOf returns the error message of a response that fails a whole request.
func messageOf(code int16) *string { return new(kerr.TypedErrorForCode(code).Description) }

// failTopLevel returns a response with only the top-level error set, or nil if the response type
// has no such field: an empty response would report success.
func failTopLevel(req kmsg.Request, code int16) kmsg.Response {
	resp := req.ResponseKind()
	v := reflect.ValueOf(resp).Elem()
	top := v.FieldByName("ErrorCode")
	if !top.IsValid() {
		return nil
	}
	top.SetInt(int64(code))
	if f := v.FieldByName("ErrorMessage"); f.IsValid() {
		f.Set(reflect.ValueOf(messageOf(code)))
	}
	return resp
}

func orElse(s *string, otherwise string) string {
	if s == nil {
		return otherwise
	}
	return *s
}
