package protocol

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RequestHeader precedes the body of every request. ClientID aliases the frame.
//
//	v0: key int16 | version int16 | correlation id int32
//	v1: v0 | client id nullable string
//	v2: v1 | tagged fields; the client id keeps its 16-bit length (KIP-482)
type RequestHeader struct {
	Key           APIKey
	Version       int16
	CorrelationID int32
	// ClientID is nil when null.
	ClientID []byte
}

// ParseRequestHeader splits a frame into header and body, without allocating. Key and version
// determine the header version. An unknown key or version is not an error, so the caller must check
// both before it decodes the body. The error is a [*DecodeError]; CorrelationID is still valid if
// the frame contained it.
func ParseRequestHeader(frame []byte) (h RequestHeader, body []byte, err error) {
	r := reader{src: frame}
	h.Key = APIKey(r.int16())
	h.Version = r.int16()
	h.CorrelationID = r.int32()
	if !r.bad && !headerHasClientID(h.Key, h.Version) {
		return h, r.src, nil
	}
	h.ClientID = r.nullableString(false)
	if h.Key.Flexible(h.Version) {
		r.tags(nil)
	}
	if r.bad {
		return h, nil, &DecodeError{Key: h.Key, Version: h.Version, Field: "request header"}
	}
	return h, r.src, nil
}

// headerHasClientID is false only for header version 0, of ControlledShutdown v0.
func headerHasClientID(key APIKey, version int16) bool {
	return key != controlledShutdown || version != 0
}

// AppendRequestHeader is the inverse of [ParseRequestHeader], for clients and tests.
func AppendRequestHeader(dst []byte, h RequestHeader) []byte {
	dst = kbin.AppendInt16(dst, int16(h.Key))
	dst = kbin.AppendInt16(dst, h.Version)
	dst = kbin.AppendInt32(dst, h.CorrelationID)
	if !headerHasClientID(h.Key, h.Version) {
		return dst
	}
	if h.ClientID == nil {
		dst = kbin.AppendInt16(dst, -1)
	} else {
		dst = appendString(dst, h.ClientID, false)
	}
	return appendNoTags(dst, h.Key.Flexible(h.Version))
}

// AppendResponseHeader appends the header of a response: the correlation id, and
// for flexible versions an empty set of tagged fields (v1). ApiVersions responses
// always have the v0 header, so that clients can read them before they know the
// broker's versions (KIP-511).
func AppendResponseHeader(dst []byte, key APIKey, version int16, correlationID int32) []byte {
	dst = kbin.AppendInt32(dst, correlationID)
	return appendNoTags(dst, key != ApiVersions && key.Flexible(version))
}

// AppendResponseFrame appends a whole response frame: size, header and body.
func AppendResponseFrame(dst []byte, correlationID int32, resp kmsg.Response) []byte {
	dst, start := BeginFrame(dst)
	dst = AppendResponseHeader(dst, APIKey(resp.Key()), resp.GetVersion(), correlationID)
	dst = resp.AppendTo(dst)
	EndFrame(dst, start)
	return dst
}
