package handlers

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// Goal: users are made of whatever Kafka makes them of, also of a salted password that no
// password gives.
func TestWhatUsersAreMadeOf(t *testing.T) {
	o := &overtaken{t: t, m: metafsm.New()}
	o.must(
		&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "a", ReplicaID: 1}}},
		&metafsm.RegisterBroker{Name: "a", BootEpoch: 1, MaxLevel: metafsm.MaxLevel}, &metafsm.SetLevel{Level: metafsm.MaxLevel},
	)
	sha512 := int8(scram.SHA512)
	for _, c := range []struct {
		what, user   string
		mechanism    int8
		iterations   int32
		salt, salted string
		want         error
	}{
		{"a short salted password", "u", sha512, 15000, "my-salt", "my-salted-password", nil},
		{"the fewest iterations", "u", sha512, 4096, "s", "p", nil},
		{"too few", "u", sha512, 4095, "s", "p", kerr.UnacceptableCredential},
		{"too many", "u", sha512, 16385, "s", "p", kerr.UnacceptableCredential},
		{"no salt", "u", sha512, 4096, "", "p", kerr.UnacceptableCredential},
		{"no password", "u", sha512, 4096, "s", "", kerr.UnacceptableCredential},
		{"no name", "", sha512, 4096, "s", "p", kerr.UnacceptableCredential},
		{"no such mechanism", "u", 3, 4096, "s", "p", kerr.UnsupportedSaslMechanism},
	} {
		t.Run(c.what, func(t *testing.T) {
			cmd := &metafsm.SetCredentials{}
			res := planUpsertion(o.Image(), cmd, &kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				Name: c.user, Mechanism: c.mechanism, Iterations: c.iterations, Salt: []byte(c.salt), SaltedPassword: []byte(c.salted),
			})
			if c.want != nil {
				require.Equal(t, c.want, error(res.err), res.message)
				require.Empty(t, cmd.Set)
				return
			}
			require.Nil(t, res.err, res.message)
			o.t = t
			o.must(cmd)
			keys := o.Image().Credential(c.user, scram.SHA512).Keys()
			require.Equal(t, scram.SHA512.KeysOf([]byte(c.salted), []byte(c.salt), int(c.iterations)), keys)
		})
	}
}
