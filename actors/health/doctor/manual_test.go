package doctor_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/health/doctor"
	"chronik/protocol/adminapi"
)

// The troubleshooting page has one table row for each kind of finding.
func TestTroubleshootingListsEveryKind(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/operations/troubleshooting.md")
	require.NoError(t, err)
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|").FindAllSubmatch(page, -1) {
		listed = append(listed, string(row[1]))
	}
	require.ElementsMatch(t, append([]string{adminapi.KindSilentNode}, doctor.Kinds()...), listed)
}
