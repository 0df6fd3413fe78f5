package handlers

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
)

// derivedFeature is a feature of Kafka that is 0 below a feature level, and version from it on.
type derivedFeature struct {
	name    string
	version int16
	level   uint32
}

var derivedFeatures = []derivedFeature{
	{transactionFeature, 2, shardfsm.TxnLevel},
	{"group.version", 1, metafsm.ConsumerProtocolLevel},
}

// derivedFeatureAt returns the index of a feature in derivedFeatures, or -1.
func derivedFeatureAt(name string) int {
	return slices.IndexFunc(derivedFeatures, func(f derivedFeature) bool { return f.name == name })
}

// updateFeatures serves UpdateFeatures (KIP-584). It raises the feature level to the lowest one that
// satisfies all updates, or changes nothing.
//
// Version notes: v1 adds upgrade types and validate_only. v2 has no results per feature.
func (h *Handler) updateFeatures(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.UpdateFeaturesRequest)
	resp := q.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	if resp.ErrorCode, resp.ErrorMessage = h.report(h.raiseLevel(r, q)); resp.ErrorCode != 0 {
		return resp
	}
	for _, u := range q.FeatureUpdates {
		out := kmsg.NewUpdateFeaturesResponseResult()
		out.Feature = u.Feature
		resp.Results = append(resp.Results, out)
	}
	return resp
}

func (h *Handler) raiseLevel(r *conn.Request, q *kmsg.UpdateFeaturesRequest) itemResult {
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	if err := h.opts.Metadata.Confirm(ctx); err != nil {
		return fromError(err)
	}
	image := h.opts.Metadata.Image()
	cmd := &metafsm.SetLevel{Level: image.Level()}
	// kafka-features --release-version sends all of Kafka's features. metadata.version explains best why it fails.
	updates := q.FeatureUpdates
	if at := slices.IndexFunc(updates, func(u kmsg.UpdateFeaturesRequestFeatureUpdate) bool {
		return u.Feature == "metadata.version" && u.MaxVersionLevel > 0
	}); at >= 0 {
		updates = updates[at:]
	}
	for i := range updates {
		u := &updates[i]
		level, reason := levelFor(u, image.Level())
		if q.Version > 0 && (u.UpgradeType < 1 || u.UpgradeType > 3) {
			reason = fmt.Sprintf("upgrade type %d is unknown", u.UpgradeType)
		}
		if reason != "" {
			return rejection(kerr.InvalidUpdateVersion, "No feature was updated. Invalid update version %d for feature %.100s: %s.", u.MaxVersionLevel, u.Feature, reason)
		}
		cmd.Level = max(cmd.Level, level)
	}
	if decision := metafsm.Decide(image, cmd); decision.Code != 0 {
		return rejection(kerr.InvalidUpdateVersion, "No feature was updated. The request needs feature level %d, but %s.", cmd.Level, decision.Message)
	}
	if q.ValidateOnly || cmd.Level == image.Level() {
		return itemResult{}
	}
	return h.propose(ctx, cmd)
}

// levelFor returns the feature level that an update needs in a cluster at a level, or the reason
// why no level satisfies it.
func levelFor(u *kmsg.UpdateFeaturesRequestFeatureUpdate, present uint32) (level uint32, reason string) {
	const noDowngrade = "features cannot be downgraded"
	at := derivedFeatureAt(u.Feature)
	switch v := u.MaxVersionLevel; {
	case v < 0:
		return 0, "a version must not be negative"
	case u.Feature == levelFeature && uint32(v) < present:
		return 0, noDowngrade
	case u.Feature == levelFeature:
		return uint32(v), ""
	case at < 0 && v == 0:
		return 0, "" // It is disabled already.
	case at < 0:
		return 0, "Chronik does not have this feature or Kafka's release versions; upgrade " + levelFeature + ", or run 'chronik cluster features upgrade'"
	}
	switch f, v := derivedFeatures[at], u.MaxVersionLevel; {
	case v == f.version:
		return f.level, ""
	case v < f.version && present >= f.level:
		return 0, noDowngrade
	case v == 0:
		return 0, ""
	default:
		return 0, fmt.Sprintf("only version %d can be enabled", f.version)
	}
}

func auditUpdateFeatures(d *audit.Details, q *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse) {
	d.ValidateOnly, d.TopLevel = q.ValidateOnly, resp.ErrorCode
	for _, u := range q.FeatureUpdates {
		d.Add(resp.ErrorCode, "%s=%d", u.Feature, u.MaxVersionLevel)
	}
}
