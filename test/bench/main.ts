/** usage: bench NAME…; BENCH_SECONDS sets the length of a case */
const BENCHES: Readonly<Record<string, () => Promise<{ run(): Promise<void> }>>> = {
  standalone: () => import("./standalone.ts"),
  raft: () => import("./raft.ts"),
  replicator: () => import("./replicator.ts"),
  ha: () => import("./ha.ts"),
  failover: () => import("./failover.ts"),
  application: () => import("./application.ts"),
  files: () => import("./files.ts"),
  requests: () => import("./requests.ts"),
  deployment: () => import("./deployment.ts"),
  "ha-memory": () => import("./ha-memory.ts"),
  regions: () => import("./regions.ts"),
  "region-backlog": () => import("./region-backlog.ts"),
  "region-cpu": () => import("./region-cpu.ts"),
  "region-drain": () => import("./region-drain.ts"),
  "region-latency": () => import("./region-latency.ts"),
  "snapshot-pause": () => import("./snapshot-pause.ts"),
  "verification-pause": () => import("./verification-pause.ts"),
  exceptions: () => import("./exceptions.ts"),
  wal: () => import("./wal.ts"),
  storage: () => import("./storage.ts"),
  transport: () => import("./transport.ts"),
  sizes: () => import("./sizes.ts"),
  statements: () => import("./statements.ts"),
  queries: () => import("./queries.ts"),
  fulltext: () => import("./fulltext.ts"),
  vectors: () => import("./vectors.ts"),
  backup: () => import("./backup.ts"),
  console: () => import("./console.ts"),
  transfer: () => import("./transfer.ts"),
  sqlite: () => import("./sqlite.ts"),
  "sqlite-drivers": () => import("./sqlite-drivers.ts"),
  transactions: () => import("./transactions.ts"),
  reads: () => import("./reads.ts"),
  "libsql-writes": () => import("./libsql-writes.ts"),
  page: () => import("./page.ts"),
  "page-measure": () => import("./page-measure.ts"),
  users: () => import("./users.ts"),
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
