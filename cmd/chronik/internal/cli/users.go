package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/scram"
)

// UserInfo is a user in JSON output.
type UserInfo struct {
	User       string   `json:"user"`
	Mechanisms []string `json:"mechanisms"`
}

// UsersOf returns those of the named users that exist, or all users if no name is given.
func UsersOf(ctx context.Context, a *kadm.Client, names ...string) ([]UserInfo, error) {
	all, err := RetryDial(ctx, func() (kadm.DescribedUserSCRAMs, error) { return a.DescribeUserSCRAMs(ctx, names...) })
	if err != nil {
		return nil, KafkaError(Denied(err, OnCluster(ToDescribe)), "")
	}
	infos := []UserInfo{}
	for _, u := range all.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		}
		if u.Err != nil {
			return nil, KafkaError(Denied(u.Err, OnCluster(ToDescribe)), u.ErrMessage)
		}
		info := UserInfo{User: u.User}
		for _, c := range u.CredInfos {
			info.Mechanisms = append(info.Mechanisms, scram.Mechanism(c.Mechanism).String())
		}
		slices.Sort(info.Mechanisms)
		infos = append(infos, info)
	}
	return infos, nil
}
