package node

import (
	"os"
	"regexp"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestAlertsUseExistingMetrics(t *testing.T) {
	rules, err := os.ReadFile("../../../../docs/alerts.yml")
	require.NoError(t, err)
	descriptions := make(chan *prometheus.Desc, 100)
	volume{}.Describe(descriptions)
	close(descriptions)
	metric := regexp.MustCompile(`replicator_[a-z_]+`)
	var known []string
	for d := range descriptions {
		known = append(known, metric.FindString(d.String()))
	}
	used := metric.FindAllString(string(rules), -1)
	require.NotEmpty(t, used)
	require.Subset(t, known, used)
}
