package engine

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/quota"
	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
)

// copyQuotas adds the client quotas to the backup. Like ACLs, they are optional.
func (c *copier) copyQuotas(ctx context.Context) error {
	if served, err := c.serves(ctx, kmsg.AlterClientQuotas); err != nil || !served {
		return err
	}
	index, err := cli.DescribeQuotas(ctx, c.client)
	for _, e := range index.All() {
		c.manifest.Quotas = append(c.manifest.Quotas, archive.Quota(cli.QuotaInfoOf(e)))
	}
	if err = c.skipIfUnavailable("quotas", err); err != nil {
		return fmt.Errorf("quotas: %w", err)
	}
	return nil
}

// restoreQuotas restores the quotas of the entities that have none. It runs after the records are
// written, so that the quotas do not slow the restore down.
func (r *restorer) restoreQuotas(ctx context.Context) error {
	if len(r.manifest.Quotas) == 0 {
		return nil
	}
	if err := r.skipIfUnavailable("quotas", r.addQuotas(ctx)); err != nil {
		return fmt.Errorf("quotas: %w", err)
	}
	return nil
}

func (r *restorer) addQuotas(ctx context.Context) error {
	served, err := r.serves(ctx, kmsg.AlterClientQuotas)
	if err != nil {
		return err
	}
	if !served {
		return cli.KafkaError(kerr.UnsupportedVersion, "the cluster's release has no quotas")
	}
	there, err := cli.DescribeQuotas(ctx, r.client)
	if err != nil {
		return err
	}
	var changes []quota.Change
	for _, q := range r.manifest.Quotas {
		e, err := cli.QuotaInfo(q).Entry()
		if err != nil {
			return err
		}
		if there.Get(e.Entity) == nil {
			changes = append(changes, quota.Change{Entry: *e})
		}
	}
	r.addedQuotas, err = cli.AlterQuotas(ctx, r.client, changes)
	return err
}
