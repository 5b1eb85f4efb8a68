// Sends transfers to a dqlite cluster through its own client, and prints the results as JSON.
// Each client sends its next transfer when the previous one is answered. The arguments are the addresses of all nodes.
// apps/compare/databases builds this program.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"sync"
	"time"

	"github.com/canonical/go-dqlite/client"
	"github.com/canonical/go-dqlite/driver"
)

var (
	clients     = flag.Int("clients", 1, "number of concurrent callers")
	connections = flag.Int("connections", 1, "number of connections that the callers share")
	batch       = flag.Int("batch", 1, "number of transfers in the statement")
	duration    = flag.Duration("duration", time.Second, "time in which clients start transfers")
	setup       = flag.String("setup", "", "run this SQL instead of a load, when all nodes vote")
	transfer    = flag.String("transfer", "", "the statement of a transfer, with payer, payee and amount as parameters")
)

func check(err error, action string) {
	if err != nil {
		log.Fatalf("cannot %s: %v", action, err)
	}
}

func voters(ctx context.Context, store client.NodeStore) (count int) {
	leader, err := client.FindLeader(ctx, store)
	check(err, "find the leader")
	defer leader.Close()
	nodes, err := leader.Cluster(ctx)
	check(err, "list the nodes")
	for _, node := range nodes {
		if node.Role == client.Voter {
			count++
		}
	}
	return
}

// dqlite has one writer at a time, and refuses the others.
func transferWithRetries(database *sql.DB) {
	var values []interface{}
	for i := 0; i < *batch; i++ {
		values = append(values, strconv.Itoa(rand.Intn(1000)), strconv.Itoa(rand.Intn(1000)), rand.Intn(100)+1)
	}
	for {
		_, err := database.Exec(*transfer, values...)
		var refusal driver.Error
		if !errors.As(err, &refusal) || refusal.Code&0xff != driver.ErrBusy {
			check(err, "transfer")
			return
		}
		time.Sleep(time.Duration(rand.Intn(2000)) * time.Microsecond)
	}
}

func main() {
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var nodes []client.NodeInfo
	for _, address := range flag.Args() {
		nodes = append(nodes, client.NodeInfo{Address: address})
	}
	store := client.NewInmemNodeStore()
	check(store.Set(ctx, nodes), "store the addresses")
	dqlite, err := driver.New(store)
	check(err, "create the driver")
	sql.Register("dqlite", dqlite)
	database, err := sql.Open("dqlite", "ledger")
	check(err, "open the database")
	database.SetMaxOpenConns(*connections)
	database.SetMaxIdleConns(*connections)
	if *setup != "" {
		for voters(ctx, store) < len(nodes) {
			time.Sleep(100 * time.Millisecond)
		}
		_, err = database.Exec(*setup)
		check(err, "create the tables")
		return
	}
	check(database.Ping(), "connect")

	var latencies []float64
	var mutex sync.Mutex
	var running sync.WaitGroup
	started := time.Now()
	for i := 0; i < *clients; i++ {
		running.Add(1)
		go func() {
			defer running.Done()
			for sent := time.Now(); sent.Sub(started) < *duration; sent = time.Now() {
				transferWithRetries(database)
				mutex.Lock()
				latencies = append(latencies, 1000*time.Since(sent).Seconds())
				mutex.Unlock()
			}
		}()
	}
	running.Wait()
	seconds := time.Since(started).Seconds()
	sort.Float64s(latencies)
	results := map[string]float64{"acknowledged": float64(*batch * len(latencies)), "seconds": seconds, "median_ms": latencies[len(latencies)/2]}
	check(json.NewEncoder(os.Stdout).Encode(results), "print")
}
