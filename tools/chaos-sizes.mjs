// The sizes of the chaos tests in a default `npm run release-check`. With `--full`, and for a file
// that is not listed here, the sizes in the file apply.

/**
 * By file: its `CHAOS_` variables without that prefix, and in `only` a pattern of the tests to run.
 * @type {Record<string, Record<string, number | string>>}
 */
export const SHORT_CHAOS = {
  alerts: { only: "a certificate expires" },
  applications: { ROUNDS: 2, only: "named: true|bookmark" },
  backup: { ROUNDS: 1, only: "raft, seed 1" },
  "backup-week": { HOURS: 5 },
  exceptions: { ROUNDS: 2 },
  "failing-disk": { only: "a failed fsync|a hung disk" },
  "full-disk": { ROUNDS: 5 },
  "ha-both-kill": { ROUNDS: 2, only: "semi_sync" },
  "ha-kill": { ROUNDS: 3, only: "semi_sync.*witness.*default" },
  "ha-partition": { only: "witness, semi_sync.*(sees neither|finally)" },
  "ha-pause": { PAUSES: 2, only: "witness" },
  "ha-rejoin": { only: "are salvaged|lost its disk" },
  import: { only: "Cypher script" },
  "job-queue": { only: "raft" },
  "kill-loop": { KILLS: 5 },
  "live-changes": { ROUNDS: 1, only: "a cluster of three" },
  memory: { only: "transactions open|15 MiB" },
  owner: { ROUNDS: 4 },
  pgbench: { ROUNDS: 2 },
  "planted-bugs": { only: "read sets are not validated" },
  "power-loss": { CUTS: 2 },
  "primary-region": { only: "takes over in a second|one disk of three" },
  "raft-leader-kill": { ROUNDS: 3, only: "default timings|SIGTERM" },
  "raft-partition": { only: "the leader alone|finally" },
  "raft-pause": { PAUSES: 5 },
  "raft-size": { WRITES: 20_000 },
  "raft-verification": { MINUTES: 0.25 },
  recovery: { ROUNDS: 1, only: "raft" },
  redeployment: { ROUNDS: 2 },
  regions: { CUT_MS: 30_000, WHOLE_MS: 10_000 },
  "regions-verification": { MINUTES: 0.25 },
  responses: { ROUNDS: 1 },
  rot: { ROUNDS: 2, only: "repairs a follower" },
  run: { ROUNDS: 1, MINUTES: 0.25, MIGRATION_SECONDS: 10, HANG_TIMEOUT: "2s" },
  runaway: { only: "delay no short statement" },
  saturation: { MINUTES: 0.25 },
  serializable: { ROUNDS: 1, only: "histories in .?Cypher" },
  soak: { MINUTES: 0.5, WARM_UP_WRITES: 0, only: "lose nothing" },
  sqlite: { WRITES: 2_000, MIB: 32, only: "generated writes|catches up" },
  "sqlite-transactions": { TRANSACTIONS: 600, ROUNDS: 3, only: "raft" },
};
