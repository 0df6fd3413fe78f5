package handlers

import (
	"errors"
	"regexp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/protocol"
)

// apiVersions serves ApiVersions.
//
// Version notes: v3 is flexible and adds the client's name and version (KIP-511) and the finalized
// features. In v5 the client may name the cluster and node that it expects (KIP-1242).
func (h *Handler) apiVersions(_ *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.ApiVersionsRequest)
	resp := q.ResponseKind().(*kmsg.ApiVersionsResponse)
	if q.Version >= 3 && (!validSoftwareName(q.ClientSoftwareName) || !validSoftwareName(q.ClientSoftwareVersion)) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	if kerror := h.misrouted(q); kerror != nil {
		resp.ErrorCode = h.count(kerror)
		return resp
	}
	resp.ApiKeys = advertised(h.opts.Metadata.Image().Level())
	h.features(resp)
	return resp
}

// misrouted compares the cluster and node that the client expects with this one, because a cached
// address may now belong to another node. After the error the client returns to its bootstrap
// servers.
func (h *Handler) misrouted(q *kmsg.ApiVersionsRequest) *kerr.Error {
	switch {
	case q.ClusterID == nil && q.NodeID == noNode:
		return nil
	case q.ClusterID == nil || q.NodeID == noNode:
		return kerr.InvalidRequest
	case *q.ClusterID != h.opts.Metadata.Image().ClusterID() || q.NodeID != h.opts.Config.BrokerID:
		return kerr.RebootstrapRequired
	}
	return nil
}

// noNode is the node id in the request of a client that expects no particular node.
const noNode = -1

// levelFeature is the KIP-584 feature that reports the cluster's feature level.
const levelFeature = "chronik.level"

// transactionFeature tells clients that epochs rise with each transaction (KIP-890).
const transactionFeature = "transaction.version"

// features adds the supported and finalized features. It omits metadata.version, which would
// promise Kafka's metadata records.
func (h *Handler) features(resp *kmsg.ApiVersionsResponse) {
	support := func(name string, low, high int16) {
		s := kmsg.NewApiVersionsResponseSupportedFeature()
		s.Name, s.MinVersion, s.MaxVersion = name, low, high
		resp.SupportedFeatures = append(resp.SupportedFeatures, s)
	}
	finalize := func(name string, level int16) {
		f := kmsg.NewApiVersionsResponseFinalizedFeature()
		f.Name, f.MinVersionLevel, f.MaxVersionLevel = name, 1, level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, f)
	}
	image := h.opts.Metadata.Image()
	resp.FinalizedFeaturesEpoch = int64(image.Version())    //nolint:gosec // an index
	support(levelFeature, 1, int16(h.opts.Config.MaxLevel)) //nolint:gosec // small numbers
	finalize(levelFeature, int16(image.Level()))            //nolint:gosec // small numbers
	for _, f := range derivedFeatures {
		if h.opts.Config.MaxLevel >= f.level {
			support(f.name, 0, f.version)
		}
		if image.Level() >= f.level {
			finalize(f.name, f.version)
		}
	}
	for _, f := range image.Features() {
		if derivedFeatureAt(f.Name) < 0 {
			finalize(f.Name, f.Level)
		}
	}
}

// advertised lists the APIs of a cluster at a feature level. It omits those that would fail with
// UNSUPPORTED_VERSION, so that clients fall back to older ones.
func advertised(level uint32) []kmsg.ApiVersionsResponseApiKey {
	keys := make([]kmsg.ApiVersionsResponseApiKey, 0, len(table))
	for i := range table {
		if level < table[i].Level && errors.Is(table[i].levelError, kerr.UnsupportedVersion) {
			continue
		}
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MinVersion, k.MaxVersion = int16(table[i].Key), table[i].Min, table[i].Max
		if table[i].advertiseV0 {
			k.MinVersion = 0
		}
		keys = append(keys, k)
	}
	return keys
}

// rejectApiVersions responds to an unsupported version with a v0 body and UNSUPPORTED_VERSION. The
// client learns from it which version to send.
func (h *Handler) rejectApiVersions(r *conn.Request) error {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = advertised(h.opts.Metadata.Image().Level())
	resp.SetVersion(0)
	r.Respond(protocol.AppendResponseFrame(r.Scratch(), r.Header.CorrelationID, resp))
	return nil
}

// validSoftwareName reports whether a client's name or version matches Kafka's pattern (KIP-511).
var validSoftwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`).MatchString
