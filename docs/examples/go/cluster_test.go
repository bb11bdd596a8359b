// A cluster for all tests of a package. Usage: go test, with odradek on the PATH.
package orders

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
)

var cluster struct{ BootstrapServers, ControlURL string }

func TestMain(m *testing.M) {
	if err := startCluster(); err != nil {
		log.Fatal("odradek dev has not started: ", err)
	}
	// The cluster ends with this process.
	m.Run()
}

func startCluster() error {
	// Under `odradek dev -- go test` there is a cluster already.
	if line, ok := os.LookupEnv("ODRADEK_CLUSTER"); ok {
		return json.Unmarshal([]byte(line), &cluster)
	}
	command := exec.Command("odradek", "dev", "--port", "0", "--topic", "orders")
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	return json.NewDecoder(output).Decode(&cluster)
}

// call calls a method, such as call(t, "leaderOf", `{"topic": "orders"}`), and returns its JSON.
func call(t *testing.T, method, fields string) []byte {
	t.Helper()
	answer, err := http.Post(cluster.ControlURL+"/"+method, "application/json", strings.NewReader(fields))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatal(string(body), err)
	}
	return body
}
