// Loads the leader of an etcd cluster through etcd's own gRPC client, and prints the results as JSON.
// Each client sends its next request when the previous one is answered. The arguments are the endpoints of all members.
// etcd.py builds this program.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand"
	"os"
	"sort"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	maxSetupTime = 30 * time.Second
	maxDrainTime = 10 * time.Second // for requests in flight at the end, as in synod-bench
	retryPause   = 100 * time.Millisecond
)

var (
	clients    = flag.Int("clients", 50, "number of concurrent callers")
	shared     = flag.Bool("shared-connection", false, "use one connection for all clients, instead of one for each")
	reads      = flag.Bool("reads", false, "send linearizable reads instead of writes")
	fill       = flag.Bool("fill", false, "write each key once before anything is measured")
	keys       = flag.Int("keys", 100000, "number of different keys")
	valueBytes = flag.Int("value-bytes", 64, "size of each value")
	warmUp     = flag.Duration("warm-up", 0, "time of load before anything is measured")
	duration   = flag.Duration("duration", time.Second, "time after the warm-up in which clients send requests")
)

// results covers the requests that finish after the warm-up. Latencies are in ms, and include failed requests.
type results struct {
	Succeeded int     `json:"succeeded"`
	Failed    int     `json:"failed"`
	Rate      float64 `json:"rate"` // successes per second, until the last request has finished
	P50       float64 `json:"p50"`
	P99       float64 `json:"p99"`
}

func check(err error, action string) {
	if err != nil {
		log.Fatalf("cannot %s: %v", action, err)
	}
}

func connect(endpoint string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	check(err, "connect to "+endpoint)
	return client
}

func leads(ctx context.Context, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	client := connect(endpoint)
	defer client.Close()
	status, err := client.Status(ctx, endpoint)
	return err == nil && status.Leader == status.Header.MemberId
}

func waitForLeader(ctx context.Context, endpoints []string) string {
	for {
		for _, endpoint := range endpoints {
			if leads(ctx, endpoint) {
				return endpoint
			}
		}
		check(ctx.Err(), "find the leader")
		time.Sleep(retryPause)
	}
}

// connectAll returns established connections, so that no measurement includes a handshake.
func connectAll(ctx context.Context, endpoint string, count int) []*clientv3.Client {
	connections := make([]*clientv3.Client, count)
	for i := range connections {
		connections[i] = connect(endpoint)
		_, err := connections[i].Get(ctx, "missing", clientv3.WithSerializable())
		check(err, "read from "+endpoint)
	}
	return connections
}

// keyName uses the format of synod-bench.
func keyName(number int) string {
	return fmt.Sprintf("key:%012d", number)
}

// writeEachKey avoids large transactions. They enlarge a buffer that etcd 3.4 copies for each later read.
func writeEachKey(connection *clientv3.Client, value string) {
	var running sync.WaitGroup
	for first := 0; first < *clients; first++ {
		running.Add(1)
		go func(first int) {
			defer running.Done()
			for key := first; key < *keys; key += *clients {
				ctx, cancel := context.WithTimeout(context.Background(), maxSetupTime)
				_, err := connection.Put(ctx, keyName(key), value)
				cancel()
				check(err, "fill the store")
			}
		}(first)
	}
	running.Wait()
}

func randomRequest(value string) clientv3.Op {
	key := keyName(rand.Intn(*keys))
	if *reads {
		return clientv3.OpGet(key)
	}
	return clientv3.OpPut(key, value)
}

// quantile returns 0 if there are no latencies.
func quantile(sorted []float64, share float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(math.Ceil(share*float64(len(sorted))))-1]
}

func measure(connections []*clientv3.Client, value string) results {
	start := time.Now().Add(*warmUp)
	end := start.Add(*duration)
	// A deadline in the context would cost the server a timer for each request.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	time.AfterFunc(time.Until(end)+maxDrainTime, cancel)

	var mutex sync.Mutex
	var latencies []float64
	failed := 0
	record := func(sent time.Time, err error) {
		now := time.Now()
		if now.Before(start) {
			return
		}
		mutex.Lock()
		defer mutex.Unlock()
		latencies = append(latencies, 1000*now.Sub(sent).Seconds())
		if err != nil {
			failed++
		}
	}

	var running sync.WaitGroup
	for i := 0; i < *clients; i++ {
		running.Add(1)
		go func(connection *clientv3.Client) {
			defer running.Done()
			for sent := time.Now(); sent.Before(end); sent = time.Now() {
				_, err := connection.Do(ctx, randomRequest(value))
				record(sent, err)
				if err != nil {
					time.Sleep(retryPause)
				}
			}
		}(connections[i%len(connections)])
	}
	running.Wait()
	succeeded := len(latencies) - failed
	rate := float64(succeeded) / time.Since(start).Seconds()
	sort.Float64s(latencies)
	return results{succeeded, failed, rate, quantile(latencies, 0.5), quantile(latencies, 0.99)}
}

func main() {
	flag.Parse()
	log.SetFlags(0)
	ctx, cancel := context.WithTimeout(context.Background(), maxSetupTime)
	defer cancel()
	count := *clients
	if *shared {
		count = 1
	}
	connections := connectAll(ctx, waitForLeader(ctx, flag.Args()), count)
	value := make([]byte, *valueBytes)
	for i := range value {
		value[i] = byte(rand.Intn(256))
	}
	if *fill {
		writeEachKey(connections[0], string(value))
	}
	check(json.NewEncoder(os.Stdout).Encode(measure(connections, string(value))), "print the results")
}
