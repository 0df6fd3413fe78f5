package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
)

// ErrNoACLs is the error for ACL requests to a cluster without an authorizer.
var ErrNoACLs = errors.New("the cluster does not enforce ACLs: start a node with --super-users, or see 'chronik acl policy set --help'")

// ACLError returns the error for a broker's response about ACLs, or nil.
func ACLError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil {
		return nil
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return ErrNoACLs
	}
	if message == nil {
		message = new("")
	}
	return KafkaError(err, *message)
}

// DescribeACLs returns the ACLs that a request asks for, sorted.
func DescribeACLs(ctx context.Context, c *kgo.Client, req *kmsg.DescribeACLsRequest) ([]*authz.ACL, error) {
	resp, err := RetryDial(ctx, func() (*kmsg.DescribeACLsResponse, error) { return req.RequestWith(ctx, c) })
	if err != nil {
		return nil, KafkaError(err, "")
	}
	if err := Denied(ACLError(resp.ErrorCode, resp.ErrorMessage), OnCluster(ToDescribe)); err != nil {
		return nil, err
	}
	var all []authz.ACL
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			all = append(all, authz.ACL{
				Type: r.ResourceType, Pattern: r.ResourcePatternType, Name: r.ResourceName, Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType,
			})
		}
	}
	return new(authz.Rules).With(all, nil).All(), nil
}

// CreateACLs adds ACLs and returns those that succeeded, and the first error.
func CreateACLs(ctx context.Context, c *kgo.Client, acls []authz.ACL) (added []*authz.ACL, err error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for i := range acls {
		a := &acls[i]
		one := kmsg.NewCreateACLsRequestCreation()
		one.ResourceType, one.ResourcePatternType, one.ResourceName = a.Type, a.Pattern, a.Name
		one.Principal, one.Host, one.Operation, one.PermissionType = a.Principal, a.Host, a.Operation, a.Permission
		req.Creations = append(req.Creations, one)
	}
	resp, err := RetryDial(ctx, func() (*kmsg.CreateACLsResponse, error) { return req.RequestWith(ctx, c) })
	if err != nil {
		return nil, KafkaError(err, "")
	}
	for i := range resp.Results {
		if e := Denied(ACLError(resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage), OnCluster(ToAlter)); e != nil {
			err = cmp.Or(err, e)
			continue
		}
		added = append(added, &acls[i])
	}
	return added, err
}
