// Opens new TLS connections at a steady rate, whether or not earlier ones are complete, asks each for its API versions
// once, and closes it. Prints one JSON object.
//
// It is written in Go because it shares the machine with the broker: a handshake costs Node's client as much as the
// broker, and the bench would then measure how long the honest client waits for a core.
package main

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// ApiVersions v0, correlation id 1, null client id.
var request = []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}

const (
	tick = 10 * time.Millisecond
	// A broker that is slower than the rate is measured with this many open connections.
	openMax = 1000
	// The longest life of a connection.
	patience = 30 * time.Second
)

// Like a Java client it offers X25519.
var settings = &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}

// Returns whether the broker has answered.
func ask(address string) bool {
	socket, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return false
	}
	defer socket.Close()
	if socket.SetDeadline(time.Now().Add(patience)) != nil {
		return false
	}
	connection := tls.Client(socket, settings)
	if _, err := connection.Write(request); err != nil {
		return false
	}
	_, err = connection.Read(make([]byte, 1))
	return err == nil
}

func main() {
	port := flag.Int("port", 0, "the port of a TLS listener on 127.0.0.1")
	perSecond := flag.Float64("per-second", 0, "new connections a second")
	seconds := flag.Float64("seconds", 0, "how long new connections are opened")
	flag.Parse()
	runtime.GOMAXPROCS(1)
	address := fmt.Sprintf("127.0.0.1:%d", *port)
	var open, answered atomic.Int64
	var all sync.WaitGroup
	start := time.Now()
	for begun := 0.0; time.Since(start).Seconds() < *seconds; time.Sleep(tick) {
		for due := time.Since(start).Seconds() * *perSecond; begun < due && open.Load() < openMax; begun++ {
			open.Add(1)
			all.Add(1)
			go func() {
				defer all.Done()
				defer open.Add(-1)
				if ask(address) {
					answered.Add(1)
				}
			}()
		}
	}
	all.Wait()
	result := map[string]any{"connections": answered.Load(), "seconds": time.Since(start).Seconds()}
	if json.NewEncoder(os.Stdout).Encode(result) != nil {
		os.Exit(1)
	}
}
