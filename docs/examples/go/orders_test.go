package orders

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnOrderIsWrittenOnceAlthoughItsAnswerIsLost(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(cluster.BootstrapServers, ",")...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	call(t, "loseNextAnswer", `{"api": "Produce"}`)
	for offset, order := range []string{"tea", "cake"} {
		record, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(order)}).First()
		if err != nil || record.Offset != int64(offset) {
			t.Fatalf("%s is at offset %d: %v", order, record.Offset, err)
		}
	}
}
