package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"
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
		return nil, RequestError(err, OnCluster(ToDescribe))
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

// NewPassword reads a new password for a user from a file, or prompts for it twice if file is empty.
func NewPassword(cmd *cobra.Command, file, user string) (string, error) {
	if file != "" {
		return ReadSecret(file, cmd.InOrStdin())
	}
	password, err := AskSecret("New password of " + user)
	if err != nil {
		return "", Usagef("no password: %w; give it in --password-file", err)
	}
	again, err := AskSecret("Repeat the password")
	if err == nil && again != password {
		err = errors.New("the two passwords differ")
	}
	return password, err
}
