// Produces the lines of files ("key TAB value"; an empty key is null) to partition 0, a fixed number to a batch.
// Arguments: bootstrap, then for each topic: topic codec recordsPerBatch file
package main

import (
	"bytes"
	"context"
	"log"
	"os"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

var codecs = map[string]kgo.CompressionCodec{
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

func main() {
	for job := range slices.Chunk(os.Args[2:], 4) {
		perBatch, err := strconv.Atoi(job[2])
		must(err)
		text, err := os.ReadFile(job[3])
		must(err)
		produce(os.Args[1], job[0], codecs[job[1]], perBatch, bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n")))
	}
}

func produce(bootstrap, topic string, codec kgo.CompressionCodec, perBatch int, lines [][]byte) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap),
		kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(codec),
		kgo.ManualFlushing(),
	)
	must(err)
	defer client.Close()
	for batch := range slices.Chunk(lines, perBatch) {
		for _, line := range batch {
			key, value, _ := bytes.Cut(line, []byte("\t"))
			if len(key) == 0 {
				key = nil
			}
			client.Produce(context.Background(), &kgo.Record{Key: key, Value: value}, func(_ *kgo.Record, err error) { must(err) })
		}
		must(client.Flush(context.Background()))
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
