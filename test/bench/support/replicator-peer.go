// One member of a hashicorp/raft cluster with a BoltDB log and a map in memory; ../replicator.ts drives it.
// Arguments: directory, own address, all addresses. Each input line "WIDTH SECONDS SIZE" gets one line of JSON.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb"
)

type machine struct{ values map[string][]byte }

func (m *machine) Apply(entry *raft.Log) interface{} {
	m.values[string(entry.Data[:8])] = entry.Data[8:]
	return nil
}

// Snapshots are switched off on both sides of the comparison.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return nil, fmt.Errorf("no snapshots") }
func (m *machine) Restore(io.ReadCloser) error         { return fmt.Errorf("no snapshots") }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	dir, own := os.Args[1], os.Args[2]
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = raft.ServerID(own), io.Discard
	config.MaxAppendEntries, config.SnapshotThreshold = 1024, 1<<62
	store := must(boltdb.NewBoltStore(dir + "/log.db"))
	transport := must(raft.NewTCPTransport(own, nil, 3, 10*time.Second, io.Discard))
	node := must(raft.NewRaft(config, &machine{map[string][]byte{}}, must(raft.NewLogCache(8192, store)), store, raft.NewDiscardSnapshotStore(), transport))
	var members raft.Configuration
	for _, address := range strings.Split(os.Args[3], ",") {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(address), Address: raft.ServerAddress(address)})
	}
	node.BootstrapCluster(members)
	var sent int64
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var width, size int
		var seconds float64
		fmt.Sscan(lines.Text(), &width, &seconds, &size)
		end, padding := time.Now().Add(time.Duration(seconds*1e9)), strings.Repeat("v", size-8)
		times, lock, group := []float64{}, sync.Mutex{}, sync.WaitGroup{}
		for i := 0; i < width && node.State() == raft.Leader; i++ {
			group.Add(1)
			go func() {
				defer group.Done()
				for from := time.Now(); from.Before(end); from = time.Now() {
					if err := node.Apply([]byte(fmt.Sprintf("%08d%s", atomic.AddInt64(&sent, 1)%int64(100000*256/size), padding)), 0).Error(); err != nil {
						panic(err)
					}
					lock.Lock()
					times = append(times, float64(time.Since(from))/1e6)
					lock.Unlock()
				}
			}()
		}
		group.Wait()
		sort.Float64s(times)
		response := map[string]interface{}{"writes": len(times)}
		if len(times) > 0 {
			response["p50"], response["p99"] = times[len(times)/2], times[len(times)*99/100]
		}
		json.NewEncoder(os.Stdout).Encode(response)
	}
}
