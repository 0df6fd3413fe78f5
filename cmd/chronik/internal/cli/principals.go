package cli

import (
	"regexp"
	"strings"

	"chronik/actors/broker"
	"chronik/protocol/text"
)

// nextPrincipal matches the start of a further principal in a list, with the separators and the
// quotes between the two.
var nextPrincipal = regexp.MustCompile(`["'”’]?[\s,;]+["'“‘]?User:`)

// principalList reads --super-users and returns it as a CSV record, which pflag expects. Unlike in
// other lists, a space separates two values only before "User:", because subjects contain spaces.
func principalList(s string) (string, error) {
	list, err := text.Word(nextPrincipal.ReplaceAllString(strings.TrimSpace(s), ";User:"))
	if err != nil {
		return "", err
	}
	principals := broker.ParseSuperUsers([]string{list})
	for i, p := range principals {
		principals[i] = `"` + strings.ReplaceAll(p, `"`, `""`) + `"`
	}
	return Joined(principals), nil
}
