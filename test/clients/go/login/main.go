// Logs in to a broker with a token, sends a record and reads it. Arguments: bootstrap topic token, or
// bootstrap topic id hmac for a delegation token.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	mechanism := oauth.Auth{Token: os.Args[3], Extensions: map[string]string{"trace": "a b"}}.AsMechanism()
	if len(os.Args) > 4 {
		mechanism = scram.Auth{User: os.Args[3], Pass: os.Args[4], IsToken: true}.AsSha512Mechanism()
	}
	if err := run(ctx, os.Args[1], os.Args[2], mechanism); err != nil {
		fmt.Println("error", err)
		return
	}
	fmt.Println("ok")
}

func run(ctx context.Context, bootstrap, topic string, mechanism sasl.Mechanism) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap),
		kgo.SASL(mechanism),
		kgo.ConsumeTopics(topic),
		kgo.RecordDeliveryTimeout(10*time.Second),
	)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	record := &kgo.Record{Topic: topic, Value: []byte("by franz-go")}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, fetched := range fetches.Records() {
			if string(fetched.Value) == "by franz-go" {
				return nil
			}
		}
	}
}
