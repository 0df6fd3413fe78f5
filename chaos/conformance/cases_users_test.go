package conformance

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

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
