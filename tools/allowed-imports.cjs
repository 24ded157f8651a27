/** The interfaces that logs, transports and state machines implement. */
const PORTS = "replication/{ports,errors,command,command-envelope}";

/** Rows for subfolders that may each import `outside`, the top `files`, and those before it. */
function layers(folder, outside, files, subfolders) {
  const name = folder.slice("pkg/".length);
  return Object.fromEntries(
    subfolders.map((subfolder, at) => [
      `${folder}/${subfolder}`,
      `${outside} ${name}/{${[...files, ...subfolders.slice(0, at)].join(",")}}`,
    ]),
  );
}

const BELOW_FILES = "runtime runtime/node replication data-dir threads sqlite";
const BELOW_FILES_THREAD = `${BELOW_FILES}
  files/{limits,listed-paths,path-rules,protocol,random-name,unlisted,output,core,disk}`;
const BELOW_SQLITE = "runtime runtime/node replication threads state-machine";

/**
 * What each folder may import, besides its own files and `pkg/base`. Type-only imports, lazy imports
 * and the programs of worker threads all count; tests are exempt.
 *
 * A name is a folder or a module, relative to `pkg` unless it begins with `cmd/`. `runtime` does not
 * include `runtime/node`. The row of a subfolder replaces that of its parent. A row names only
 * folders above it, so there is no cycle between packages.
 */
module.exports = {
  // The library
  "pkg/base": "",
  "pkg/runtime": "",
  "pkg/runtime/node": "runtime",
  "pkg/replication": "runtime",
  ...layers(
    "pkg/replication",
    "runtime",
    `attempt bookmark catalogue command command-envelope errors failover-log health-types limits
      listen-error mode-names payload peer-credentials problem region-results replicator requests
      stored-texts write-routing`.split(/\s+/),
    `ports wire options quorum progress core history mode admin health upgrade forwarding snapshot
      set-aside salvage outcomes skip abort verification driver peers arbiter standalone raft
      ha-standby multi-region client`.split(/\s+/),
  ),
  "pkg/replication/ports": "replication/errors",
  "pkg/wal": `runtime ${PORTS}`,
  "pkg/transport": `runtime ${PORTS}`,
  "pkg/simulation": "runtime replication transport",
  "pkg/config": "replication/replicator",
  "pkg/backup": "runtime runtime/node replication",
  "pkg/data-dir": "runtime runtime/node replication",
  "pkg/threads": "runtime runtime/node replication",
  "pkg/state-machine": "runtime runtime/node replication threads",
  "pkg/sqlite": BELOW_SQLITE,
  ...layers(
    "pkg/sqlite",
    BELOW_SQLITE,
    ["errors", "limits", "values", "blocking-port", "statement-counter"],
    `format sql migrations file api writer gate scan session replica adoption node remote listener
      orm drivers`.split(/\s+/),
  ),
  "pkg/files": BELOW_FILES,
  ...layers(
    "pkg/files",
    BELOW_FILES,
    ["limits", "listed-paths", "path-rules", "protocol", "random-name"],
    ["unlisted", "output", "core", "disk", "thread", "node"],
  ),
  "pkg/files/thread/shared": BELOW_FILES_THREAD,
  "pkg/files/thread/follower": `${BELOW_FILES_THREAD} files/thread/shared`,
  "pkg/files/thread/leader": `${BELOW_FILES_THREAD} files/thread/{shared,follower}`,
  "pkg/supervisor": "runtime replication state-machine/leader-tasks",
  "pkg/admin": "runtime runtime/node replication config",
  "pkg/hrana": "runtime replication/{attempt,errors,client/member-calls} sqlite admin",
  "pkg/wiring": `runtime runtime/node replication wal transport config backup data-dir threads
    state-machine sqlite files admin hrana`,

  // The built-in state machines
  "pkg/storage/values": "",
  "pkg/storage/fulltext": "",
  "pkg/storage": `runtime ${PORTS} threads state-machine`,
  "pkg/storage/objects": `runtime runtime/node ${PORTS} replication/replicator storage storage/sqlite`,
  "pkg/storage/sqlite": `runtime runtime/node ${PORTS} threads state-machine storage`,
  "pkg/storage/migrations": `runtime runtime/node ${PORTS} threads state-machine storage`,
  "pkg/storage/threads": `runtime runtime/node ${PORTS} threads state-machine storage`,

  // The database
  "pkg/database/csv": "storage/values",
  "pkg/database/cypher": "storage/values storage/fulltext storage/{graph-source,keyed-graph}",
  "pkg/database/sql": "replication/replicator storage/values database/csv",
  "pkg/database/transfer": `runtime ${PORTS} storage database/csv`,
  "pkg/database/txn": "runtime replication storage",
  "pkg/database/service": `runtime replication state-machine/idempotency-cache admin storage
    database/txn`,
  "pkg/database/session": `runtime runtime/node replication threads admin storage
    database/{csv,cypher,sql,txn,service}`,
  "pkg/database/frontend": `runtime replication/{errors,health-types,replicator} admin storage/values
    database/{transfer/database,txn/index,service,session/index,session/sql/index}`,
  "pkg/database/backup": "replication backup storage",
  "pkg/database/wiring": `runtime runtime/node replication wal config backup data-dir admin wiring
    storage database/{txn,service}`,
  "pkg/database/server": `runtime runtime/node replication config data-dir admin wiring storage
    database/{sql,transfer,txn,service,session,frontend,wiring}`,
  "pkg/database/embedded": `runtime runtime/node replication config state-machine wiring storage
    database/{transfer,service,session,server}`,

  // Entry points and programs
  "pkg/api": `runtime runtime/node replication config data-dir threads state-machine sqlite wiring
    files/{output,unlisted} storage database/{transfer,session,embedded,wiring}`,
  "cmd/exit-codes": "",
  "cmd/require-node": "runtime/node cmd/exit-codes",
  "cmd/check-files": "runtime/node config admin",
  "cmd/nornicd": `runtime runtime/node replication config data-dir admin wiring database/server
    cmd/{exit-codes,require-node,check-files}`,
  "cmd/nornicctl": `runtime runtime/node replication wal config backup data-dir state-machine
    sqlite/sql/tokens wiring storage database/{transfer,frontend,backup,wiring}
    cmd/{exit-codes,require-node,check-files}`,
  "cmd/run": "runtime runtime/node replication config data-dir supervisor wiring cmd/exit-codes",
  "cmd/testing": `runtime runtime/node replication simulation config state-machine wiring
    database/server cmd/{exit-codes,nornicctl,run}`,
  "cmd/nornic-replication": "cmd/{exit-codes,require-node,run,testing}",
  "test/contract": "runtime runtime/node replication state-machine storage",
  examples: "api",
  // `.dependency-cruiser.cjs` narrows this to the files that work in a browser.
  console: "database/transfer",
  tools: "cmd/testing/launcher",
};
