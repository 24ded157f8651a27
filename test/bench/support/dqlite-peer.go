// One dqlite node of the sqlite benchmark. The client runs in the leader's process.
//
// Arguments: DIRECTORY ADDRESS ALL-ADDRESSES write|transaction. Each input line,
// "WIDTH SECONDS BYTES", starts a measurement, and is answered with one line of JSON.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/canonical/go-dqlite/app"
	"github.com/canonical/go-dqlite/client"
)

const schema = `CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, value TEXT);
	CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n`

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// A new member starts as a spare, and a write would not wait for it.
func leadsAllVoters(node *app.App, size int) bool {
	leader := must(node.Leader(ctx))
	defer leader.Close()
	voters := 0
	for _, member := range must(leader.Cluster(ctx)) {
		if member.Role == client.Voter {
			voters++
		}
	}
	return voters == size && must(leader.Leader(ctx)).Address == node.Address()
}

func operation(db *sql.DB, kind string, value string) func() {
	if kind == "write" {
		insert := must(db.Prepare("INSERT INTO items (value) VALUES (?)"))
		return func() { must(insert.Exec(value)) }
	}
	return func() {
		tx := must(db.Begin())
		var n int
		check(tx.QueryRow("SELECT n FROM counter").Scan(&n))
		must(tx.Exec("UPDATE counter SET n = ?", n+1))
		check(tx.Commit())
	}
}

func measure(width int, seconds float64, run func()) {
	var ms []float64
	var mutex sync.Mutex
	var callers sync.WaitGroup
	start := time.Now()
	for i := 0; i < width; i++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for time.Since(start).Seconds() < seconds {
				begin := time.Now()
				run()
				mutex.Lock()
				ms = append(ms, time.Since(begin).Seconds()*1000)
				mutex.Unlock()
			}
		}()
	}
	callers.Wait()
	sort.Float64s(ms)
	fmt.Printf("{\"writes\":%d,\"p50\":%f,\"p99\":%f}\n", len(ms), ms[len(ms)/2], ms[len(ms)*99/100])
}

func main() {
	address := os.Args[2]
	all := strings.Split(os.Args[3], ",")
	options := []app.Option{app.WithAddress(address), app.WithRolesAdjustmentFrequency(2 * time.Second)}
	if address != all[0] {
		options = append(options, app.WithCluster(all[:1]))
	}
	node := must(app.New(os.Args[1], options...))
	check(node.Ready(ctx))
	var run func()
	for {
		var width, bytes int
		var seconds float64
		if _, err := fmt.Scan(&width, &seconds, &bytes); err != nil {
			return
		}
		if !leadsAllVoters(node, len(all)) {
			fmt.Println(`{"writes":0}`)
			continue
		}
		if run == nil {
			db := must(node.Open(ctx, "bench"))
			// dqlite has one writer. Further connections would fail with SQLITE_BUSY.
			db.SetMaxOpenConns(1)
			must(db.Exec(schema))
			run = operation(db, os.Args[4], strings.Repeat("v", bytes))
		}
		measure(width, seconds, run)
	}
}
