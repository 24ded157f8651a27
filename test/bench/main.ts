/** usage: bench NAME…; BENCH_SECONDS sets the length of a case */
const BENCHES: Readonly<Record<string, () => Promise<{ run(): Promise<void> }>>> = {
  standalone: () => import("./standalone.js"),
  raft: () => import("./raft.js"),
  replicator: () => import("./replicator.js"),
  ha: () => import("./ha.js"),
  failover: () => import("./failover.js"),
  application: () => import("./application.js"),
  files: () => import("./files.js"),
  requests: () => import("./requests.js"),
  deployment: () => import("./deployment.js"),
  "ha-memory": () => import("./ha-memory.js"),
  regions: () => import("./regions.js"),
  "region-backlog": () => import("./region-backlog.js"),
  "region-cpu": () => import("./region-cpu.js"),
  "region-drain": () => import("./region-drain.js"),
  "region-latency": () => import("./region-latency.js"),
  "snapshot-pause": () => import("./snapshot-pause.js"),
  "verification-pause": () => import("./verification-pause.js"),
  exceptions: () => import("./exceptions.js"),
  wal: () => import("./wal.js"),
  storage: () => import("./storage.js"),
  transport: () => import("./transport.js"),
  sizes: () => import("./sizes.js"),
  statements: () => import("./statements.js"),
  queries: () => import("./queries.js"),
  fulltext: () => import("./fulltext.js"),
  vectors: () => import("./vectors.js"),
  backup: () => import("./backup.js"),
  console: () => import("./console.js"),
  transfer: () => import("./transfer.js"),
  sqlite: () => import("./sqlite.js"),
  "sqlite-drivers": () => import("./sqlite-drivers.js"),
  transactions: () => import("./transactions.js"),
  reads: () => import("./reads.js"),
  "libsql-writes": () => import("./libsql-writes.js"),
  page: () => import("./page.js"),
  "page-measure": () => import("./page-measure.js"),
  users: () => import("./users.js"),
};

const names = process.argv.slice(2);
const unknown = names.filter((name) => !Object.hasOwn(BENCHES, name));
if (names.length === 0 || unknown.length > 0) {
  process.stderr.write(`usage: npm run bench -- ${Object.keys(BENCHES).join(" | ")}\n`);
  process.exit(64);
}
for (const name of names) {
  const bench = await BENCHES[name]?.();
  await bench?.run();
}
process.exit(0);
