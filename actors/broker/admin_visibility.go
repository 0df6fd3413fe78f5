package broker

import (
	"net/http"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/httpapi"
	"chronik/cluster/authz"
)

// adminHidden returns the names that the admin API withholds from a user: those for which a deny
// ACL covers DESCRIBE. A missing allow ACL hides nothing, so that a monitoring user needs no more
// than DESCRIBE on the cluster.
func (b *Broker) adminHidden(user string, r *http.Request) httpapi.Hidden {
	authorizer, image := b.authorizer(), b.node.Image.Load()
	if authorizer == nil || image == nil {
		return nil
	}
	client := adminClient(user, r)
	return func(kind kmsg.ACLResourceType, name string) bool {
		return authorizer.Denies(image.ACLs(), client, kmsg.ACLOperationDescribe, kind, name)
	}
}

// adminMay returns the permissions of a user of the admin API.
func (b *Broker) adminMay(user string, r *http.Request) httpapi.Permissions {
	return func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
		image := b.node.Image.Load()
		return image != nil && b.authorizer().Allowed(image.ACLs(), adminClient(user, r), kind, name).Has(op)
	}
}

// adminClient returns the principal and host that ACLs are matched against.
func adminClient(user string, r *http.Request) authz.Client {
	client := authz.Client{User: user}
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		client.Host = from.Addr().Unmap().WithZone("")
	}
	return client
}
