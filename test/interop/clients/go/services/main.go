// The clients of the bench's cases `everyday` and `production`: idempotent producers that follow a schedule, and
// consumer groups, over TLS. It prints "mark" before each record that the options name, and at last the latencies of
// all records as JSON. It fails unless each group gets every record of its topics once.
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
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A group reads the topics with these indexes. With a lag, it stays that far behind the producers.
type group struct {
	Topics         []int
	Members, LagMs int
}

// The only argument, as JSON.
var options struct {
	Bootstrap, AuthorityFile, ValuesFile, ScheduleFile string
	Topics                                             []string
	Groups                                             []group
	Producers, LingerMs                                int
	Marks                                              []int
}

// One record of the schedule file. Its position there is its number.
type scheduled struct{ DueUs, Producer, Topic int32 }

var launched = time.Now()

func groupName(index int) string {
	return fmt.Sprintf("group-%d-%d", launched.UnixMilli(), index)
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

// Lets each group begin behind the records of earlier runs. A start by time would not do: the client asks for the time
// and for the end in two requests, and skips a first record that arrives between them.
func commitEnds() {
	admin := kadm.NewClient(connect())
	defer admin.Close()
	for index, shape := range options.Groups {
		ends := must(admin.ListEndOffsets(context.Background(), topicsOf(shape)...))
		must(ends, ends.Error())
		must(index, admin.CommitAllOffsets(context.Background(), groupName(index), ends.Offsets()))
	}
}

func topicsOf(shape group) (topics []string) {
	for _, topic := range shape.Topics {
		topics = append(topics, options.Topics[topic])
	}
	return topics
}

// Returns a new member of a group. It calls assigned when it first has partitions.
func join(index int, assigned func()) *kgo.Client {
	shape := options.Groups[index]
	settings := []kgo.Opt{
		kgo.ConsumerGroup(groupName(index)), kgo.ConsumeTopics(topicsOf(shape)...),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if len(partitions) > 0 {
				assigned()
			}
		}),
	}
	if shape.LagMs > 0 {
		// With small fetches a lagging group reads steadily, and not all of its backlog at once.
		settings = append(settings, kgo.FetchMaxPartitionBytes(128<<10))
	}
	return connect(settings...)
}

// Calls take with the number of each record, which is its key, until the client is closed.
func consume(client *kgo.Client, take func(int)) {
	for {
		fetches := client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		must(fetches, fetches.Err()).EachRecord(func(record *kgo.Record) {
			take(int(binary.BigEndian.Uint64(record.Key)))
		})
	}
}

func readSchedule() []scheduled {
	file := must(os.ReadFile(options.ScheduleFile))
	schedule := make([]scheduled, len(file)/binary.Size(scheduled{}))
	return must(schedule, binary.Read(bytes.NewReader(file), binary.NativeEndian, schedule))
}

func main() {
	if err := json.Unmarshal([]byte(os.Args[1]), &options); err != nil {
		log.Fatal(err)
	}
	values := bytes.Split(must(os.ReadFile(options.ValuesFile)), []byte("\n"))
	schedule := readSchedule()
	producers := make([]*kgo.Client, options.Producers)
	for index := range producers {
		linger := time.Duration(options.LingerMs) * time.Millisecond
		producers[index] = connect(kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerLinger(linger))
	}
	commitEnds()
	var joined, done, left sync.WaitGroup
	members := make([][]*kgo.Client, len(options.Groups))
	for index, shape := range options.Groups {
		for range shape.Members {
			joined.Add(1)
			members[index] = append(members[index], join(index, sync.OnceFunc(joined.Done)))
		}
	}
	joined.Wait()

	// Latencies count from the time at which a record was due, so a stalled producer cannot hide a delay.
	start := time.Now()
	sinceDue := func(number int) time.Duration {
		return time.Since(start) - time.Duration(schedule[number].DueUs)*time.Microsecond
	}
	produced, consumed := make([]int64, len(schedule)), make([]int64, len(schedule))
	var isOver atomic.Bool
	for index, shape := range options.Groups {
		awaited := make([]atomic.Bool, len(schedule))
		for number, record := range schedule {
			if slices.Contains(shape.Topics, int(record.Topic)) {
				awaited[number].Store(true)
				done.Add(1)
			}
		}
		for _, member := range members[index] {
			go consume(member, func(number int) {
				if !awaited[number].Swap(false) {
					log.Fatalf("group %d got record %d twice, or from a wrong topic", index, number)
				}
				if shape.LagMs == 0 {
					// Of several groups, the last one sets the latency.
					atomic.StoreInt64(&consumed[number], sinceDue(number).Microseconds())
				} else if !isOver.Load() {
					time.Sleep(time.Duration(shape.LagMs)*time.Millisecond - sinceDue(number))
				}
				done.Done()
			})
		}
	}
	done.Add(len(schedule))
	for number, due := range schedule {
		time.Sleep(-sinceDue(number))
		if slices.Contains(options.Marks, number) {
			fmt.Println("mark")
		}
		key := binary.BigEndian.AppendUint64(nil, uint64(number))
		record := &kgo.Record{Topic: options.Topics[due.Topic], Key: key, Value: values[number%len(values)]}
		producers[due.Producer].Produce(context.Background(), record, func(_ *kgo.Record, err error) {
			produced[number] = must(sinceDue(number), err).Microseconds()
			done.Done()
		})
	}
	// A lagging group must not delay the last records by catching up.
	time.AfterFunc(time.Second, func() { isOver.Store(true) })
	time.AfterFunc(2*time.Minute, func() { log.Fatal("not every record was acknowledged and reached its groups") })
	done.Wait()
	for _, member := range slices.Concat(members...) {
		left.Add(1)
		go func() {
			defer left.Done()
			member.Close()
		}()
	}
	left.Wait()
	fmt.Println(string(must(json.Marshal(map[string][]int64{"produce": produced, "endToEnd": consumed}))))
}
