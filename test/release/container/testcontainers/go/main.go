// Starts the image with Testcontainers for Go. testcontainers.check.ts describes the input and the output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	var options []testcontainers.ContainerCustomizer
	if os.Args[1] == "cluster-id" {
		options = append(options, kafka.WithClusterID("orders-test"))
	}
	node, err := kafka.Run(context.Background(), "odradek:0.4.0", options...)
	if err != nil {
		log.Fatal(err)
	}
	addresses, err := node.Brokers(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started", node.GetContainerID(), addresses[0])
	_, _ = io.Copy(io.Discard, os.Stdin)
	if err := testcontainers.TerminateContainer(node, testcontainers.StopTimeout(0)); err != nil {
		log.Fatal(err)
	}
}
