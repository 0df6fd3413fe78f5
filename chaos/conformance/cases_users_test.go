package conformance

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// alterQuota only validates, so that no variant sets a default quota that throttles the run.
func alterQuota(how, entityType, key string, value float64) api {
	return api{key: kmsg.AlterClientQuotas, how: how, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType, Name: new("10.0.0.2")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value}},
		}}}
	}}
}

// ofUsers are the APIs about users, who need not log in here.
var ofUsers = []api{
	{key: kmsg.AlterUserSCRAMCredentials, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = "user", 1, 4096, []byte("salt"), make([]byte, 32)
		r.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{u}
		return r
	}},
	{key: kmsg.AlterUserSCRAMCredentials, how: "to delete one", request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		r.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}}
		return r
	}},
	{key: kmsg.DescribeUserSCRAMCredentials, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		r.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "user"}}
		return r
	}},
	{key: kmsg.DescribeClientQuotas, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeClientQuotasRequest()
		r.Components = []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: new("user")}}
		return r
	}},
	{key: kmsg.DescribeClientQuotas, how: "of an address", request: func(_ *world, _ int16, _ *own) kmsg.Request {
		return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "ip", Match: new("10.0.0.1")}}}
	}},
	{key: kmsg.DescribeClientQuotas, how: "of users and addresses", request: func(_ *world, _ int16, _ *own) kmsg.Request {
		return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", MatchType: 2}, {EntityType: "ip", MatchType: 2}}}
	}},
	alterQuota("", "user", "producer_byte_rate", 1000),
	alterQuota("to a fraction", "client-id", "consumer_byte_rate", 1.5),
	alterQuota("to zero", "user", "request_percentage", 0),
	alterQuota("of an address", "ip", "connection_creation_rate", 10),
	alterQuota("of the wrong entity", "ip", "controller_mutation_rate", 10),
	{key: kmsg.SASLHandshake, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrSASLHandshakeRequest()
		r.Mechanism = "PLAIN"
		return r
	}},
	{key: kmsg.SASLAuthenticate, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrSASLAuthenticateRequest()
		r.SASLAuthBytes = []byte("\x00user\x00password")
		return r
	}},
}
