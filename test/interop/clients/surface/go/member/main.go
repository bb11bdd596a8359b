// A member of a group, with the newest franz-go. It prints what the Java programs `members` (for the types classic,
// consumer and streams) and `share` print, and leaves when standard input ends.
//
// Arguments: bootstrap type group name topic
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var bootstrap, kind, group, name, topic = os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]

func say(event string, words ...any) {
	now := time.Now().UnixMilli()
	if kind == "share" {
		now = time.Now().UnixMicro()
	}
	fmt.Printf("%d\t%s\t%s"+strings.Repeat("\t%v", len(words))+"\n", append([]any{now, event, name}, words...)...)
}

func each(event string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		for _, partition := range topics[topic] {
			say(event, topic, partition)
		}
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.ClientID(name), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(200 * time.Millisecond), kgo.MetadataMinAge(200 * time.Millisecond),
	}
	client, err := kgo.NewClient(append(common, options...)...)
	if err != nil {
		panic(err)
	}
	return client
}

func consume(running context.Context) {
	options := []kgo.Opt{
		kgo.ConsumerGroup(group), kgo.OnPartitionsAssigned(each("assigned")),
		kgo.OnPartitionsRevoked(each("revoked")), kgo.OnPartitionsLost(each("lost")),
	}
	if kind == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := connect(options...)
	defer client.Close()
	for running.Err() == nil {
		client.PollFetches(running).EachRecord(func(record *kgo.Record) {
			say("record", topic, record.Partition, record.Offset, string(record.Value))
		})
	}
}

func share(running context.Context) {
	var refused atomic.Bool
	client := connect(kgo.ShareGroup(group), kgo.ShareMaxRecords(10), kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			refused.CompareAndSwap(false, !results.Ok())
		}))
	defer client.Close()
	for running.Err() == nil {
		records := client.PollFetches(running).Records()
		for _, record := range records {
			say("acquired", record.Partition, record.Offset, string(record.Key), record.DeliveryCount())
		}
		for _, record := range records {
			word, status := "accept", kgo.AckAccept
			if bytes.HasPrefix(record.Value, []byte("bad")) {
				word, status = "reject", kgo.AckReject
			} else if record.DeliveryCount() == 1 && record.Offset%7 == 3 {
				word, status = "release", kgo.AckRelease
			}
			say("ending", record.Partition, record.Offset, word)
			record.Ack(status)
		}
		if client.FlushAcks(running) == nil && !refused.Swap(false) {
			for _, record := range records {
				say("ended", record.Partition, record.Offset)
			}
		}
	}
}

func main() {
	running, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	switch kind {
	case "share":
		share(running)
	case "streams":
		streams(running)
	default:
		consume(running)
	}
	say("closed")
}
