// The clients of the bench's case `production`: idempotent producers at a fixed rate, and two consumer groups, over TLS.
// It prints a line when the measured time begins, one when it ends, and then the latencies as JSON.
// It fails unless each group gets every record once.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	producerCount = 2
	linger        = 20 * time.Millisecond
	// The records of one tick are due at the same time.
	tick = 2 * time.Millisecond
)

// The only argument, as JSON.
var options struct {
	Bootstrap, Topic, AuthorityFile, ValuesFile   string
	RecordsPerSecond, WarmUpMs, MeasuredMs, LagMs int
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func connect(more ...kgo.Opt) *kgo.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(options.AuthorityFile)))
	return must(kgo.NewClient(append(more, kgo.SeedBrokers(options.Bootstrap), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))...))
}

// Returns the only member of a new group, once it has its partitions.
func join(group string, more ...kgo.Opt) *kgo.Client {
	assigned := make(chan struct{})
	signal := sync.OnceFunc(func() { close(assigned) })
	client := connect(append(more, kgo.ConsumerGroup(options.Topic+"-"+group), kgo.ConsumeTopics(options.Topic),
		kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { signal() }))...)
	<-assigned
	return client
}

// Calls take with the number of each record, which is its key.
func consume(client *kgo.Client, count int, done *sync.WaitGroup, take func(int)) {
	defer done.Done()
	defer client.Close()
	seen := make([]bool, count)
	for count > 0 {
		fetches := client.PollFetches(context.Background())
		must(fetches, fetches.Err()).EachRecord(func(record *kgo.Record) {
			number := int(binary.BigEndian.Uint64(record.Key))
			if seen[number] {
				log.Fatalf("record %d came twice", number)
			}
			seen[number] = true
			count--
			take(number)
		})
	}
}

func main() {
	if err := json.Unmarshal([]byte(os.Args[1]), &options); err != nil {
		log.Fatal(err)
	}
	values := bytes.Split(must(os.ReadFile(options.ValuesFile)), []byte("\n"))
	first := options.RecordsPerSecond * options.WarmUpMs / 1000
	count := first + options.RecordsPerSecond*options.MeasuredMs/1000
	var producers [producerCount]*kgo.Client
	for index := range producers {
		producers[index] = connect(kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerLinger(linger))
	}
	// With small fetches the lagging group reads steadily, and not all of its backlog at once.
	current, lagging := join("current"), join("lagging", kgo.FetchMaxPartitionBytes(128<<10))

	// Latencies count from the time at which a record was due, so a stalled producer cannot hide a delay.
	start := time.Now()
	sinceDue := func(number int) time.Duration {
		return time.Since(start) - (time.Duration(number) * time.Second / time.Duration(options.RecordsPerSecond)).Truncate(tick)
	}
	produced, consumed := make([]int64, count), make([]int64, count)
	var isOver atomic.Bool
	var done sync.WaitGroup
	done.Add(2 + count)
	go consume(current, count, &done, func(number int) { consumed[number] = sinceDue(number).Microseconds() })
	go consume(lagging, count, &done, func(number int) {
		if !isOver.Load() {
			time.Sleep(time.Duration(options.LagMs)*time.Millisecond - sinceDue(number))
		}
	})
	for number := range count {
		time.Sleep(-sinceDue(number))
		if number == first {
			fmt.Println("begin")
		}
		key := binary.BigEndian.AppendUint64(nil, uint64(number))
		record := &kgo.Record{Topic: options.Topic, Key: key, Value: values[number%len(values)]}
		producers[number%producerCount].Produce(context.Background(), record, func(_ *kgo.Record, err error) {
			produced[number] = must(sinceDue(number), err).Microseconds()
			done.Done()
		})
	}
	fmt.Println("end")
	// The lagging group must not delay the last records by catching up.
	time.Sleep(time.Second)
	isOver.Store(true)
	done.Wait()
	fmt.Println(string(must(json.Marshal(map[string][]int64{"produce": produced[first:], "end-to-end": consumed[first:]}))))
}
