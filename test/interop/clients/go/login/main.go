// Logs in to a broker, sends a record and reads it. Arguments: bootstrap topic, and then a token; or id and hmac of a
// delegation token; or user, password and mechanism. The file of a certificate authority in $AUTHORITY turns TLS on.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	mechanism := oauth.Auth{Token: os.Args[3], Extensions: map[string]string{"trace": "a b"}}.AsMechanism()
	if len(os.Args) > 5 {
		user := scram.Auth{User: os.Args[3], Pass: os.Args[4]}
		mechanism = map[string]sasl.Mechanism{
			"PLAIN":         plain.Auth{User: user.User, Pass: user.Pass}.AsMechanism(),
			"SCRAM-SHA-256": user.AsSha256Mechanism(),
			"SCRAM-SHA-512": user.AsSha512Mechanism(),
		}[os.Args[5]]
	} else if len(os.Args) > 4 {
		mechanism = scram.Auth{User: os.Args[3], Pass: os.Args[4], IsToken: true}.AsSha512Mechanism()
	}
	if err := run(ctx, os.Args[1], os.Args[2], mechanism); err != nil {
		fmt.Println("error", err)
		return
	}
	fmt.Println("ok")
}

func run(ctx context.Context, bootstrap, topic string, mechanism sasl.Mechanism) error {
	var secured *tls.Config
	if authority, err := os.ReadFile(os.Getenv("AUTHORITY")); err == nil {
		secured = &tls.Config{RootCAs: x509.NewCertPool()}
		secured.RootCAs.AppendCertsFromPEM(authority)
	}
	client, err := kgo.NewClient(
		kgo.DialTLSConfig(secured),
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
