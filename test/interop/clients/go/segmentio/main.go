// Reads one record of a topic in a group with segmentio/kafka-go, and prints its value.
// Arguments: bootstrap server, group, topic.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:     []string{os.Args[1]},
		GroupID:     os.Args[2],
		Topic:       os.Args[3],
		StartOffset: kafka.FirstOffset,
		MaxWait:     500 * time.Millisecond,
	})
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Second)
	defer cancel()
	message, err := reader.ReadMessage(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(string(message.Value))
	reader.Close()
}
