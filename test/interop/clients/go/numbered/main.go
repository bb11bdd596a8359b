// Writes numbered transactions with franz-go, or reads a topic from its beginning, until standard input ends.
//
//	write BOOTSTRAP TOPIC PARTITIONS PAUSE_MS
//
// Transaction n writes the key and value n to each partition, so compaction keeps it. Every third one is aborted after
// its records were acknowledged. The last one is always committed.
// Prints "committed N", "aborted N", or "unknown N REASON" if the commit failed.
//
//	read BOOTSTRAP TOPIC read_committed|read_uncommitted
//
// Prints "read PARTITION OFFSET VALUE", and "error PARTITION REASON". Tabs separate the words of a line.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	pause    = 100 * time.Millisecond
	patience = 8 * time.Second
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(os.Args[2], ",")...),
		kgo.MetadataMinAge(pause),
		kgo.MetadataMaxAge(2*time.Second),
		kgo.RequestTimeoutOverhead(3*time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }),
	)...)
	check(err)
	return client
}

func main() {
	running, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, err := io.Copy(io.Discard, os.Stdin)
		check(err)
	}()
	if os.Args[1] == "read" {
		read(running, os.Args[3], os.Args[4])
		return
	}
	partitions, err := strconv.Atoi(os.Args[4])
	check(err)
	pauseMs, err := strconv.Atoi(os.Args[5])
	check(err)
	write(running, os.Args[3], partitions, time.Duration(pauseMs)*time.Millisecond)
}

func write(running context.Context, topic string, partitions int, between time.Duration) {
	var client *kgo.Client
	for number := 0; ; number++ {
		if client == nil {
			client = connect(
				kgo.TransactionalID(topic),
				kgo.DefaultProduceTopic(topic),
				kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProduceRequestTimeout(2*time.Second),
			)
		}
		isLast := running.Err() != nil
		commit := isLast || number%3 != 2
		outcome, err := transact(client, number, partitions, commit)
		if err != nil {
			// A new producer fences this one, and the coordinator ends its transaction.
			fmt.Printf("%s\t%d\t%v\n", outcome, number, err)
			go client.Close()
			client = nil
		} else {
			fmt.Printf("%s\t%d\n", outcome, number)
		}
		if isLast && outcome == "committed" {
			return
		}
		time.Sleep(between)
	}
}

// Runs one transaction. It counts as aborted unless its commit was requested.
func transact(client *kgo.Client, number, partitions int, commit bool) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := client.BeginTransaction(); err != nil {
		return "aborted", err
	}
	answers := make(chan error, partitions)
	for partition := 0; partition < partitions; partition++ {
		text := []byte(strconv.Itoa(number))
		record := &kgo.Record{Partition: int32(partition), Key: text, Value: text}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { answers <- err })
	}
	for partition := 0; partition < partitions; partition++ {
		select {
		case err := <-answers:
			if err != nil {
				return "aborted", err
			}
		case <-ctx.Done():
			return "aborted", ctx.Err()
		}
	}
	if !commit {
		return "aborted", client.EndTransaction(ctx, kgo.TryAbort)
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return "unknown", err
	}
	return "committed", nil
}

func read(running context.Context, topic, isolation string) {
	level := kgo.ReadCommitted()
	if isolation == "read_uncommitted" {
		level = kgo.ReadUncommitted()
	}
	client := connect(
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(level),
		kgo.FetchMaxWait(500*time.Millisecond),
	)
	defer client.Close()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Printf("read\t%d\t%d\t%s\n", record.Partition, record.Offset, record.Value)
		})
		fetches.EachError(func(_ string, partition int32, err error) {
			fmt.Printf("error\t%d\t%v\n", partition, err)
		})
		time.Sleep(pause)
	}
}
