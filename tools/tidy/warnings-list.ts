/**
 * Every warning of the product, with the reason why it may remain one. A default that loses data,
 * leaks it or gives a wrong answer needs another default or a refusal, not an entry here. An omitted
 * setting is no choice, and setting data aside is not harmless while wrong data is served.
 *
 * A key is a log event, `problem CODE`, or a part of the source of a warning that has no name.
 */

const RETRIED = "The operation changed nothing and is repeated; the log keeps the writes.";
const TRANSFER = "A snapshot is installed only whole and verified, and the transfer is repeated.";
const UNCHANGED_LEADER = "The leadership stays where it was, and no write is affected.";
const UNCOMPARED = "A comparison of replicas is postponed, and their data stays as it is.";
const KEPT = "The replaced data is kept, and the warning says where.";
const MODE = "The writes were unacknowledged or beyond the sync mode's promise, and are kept.";
const RESOURCES = "A lack of resources delays or fails requests, and changes no result.";
const CLOCK = "Leases use monotonic clocks, and conflicts that a clock decides are listed.";
const SUPERVISED = "The supervisor restarts or moves the application; its commits are in the log.";
const ALIAS = "The value takes effect under its proper name.";
const EXAMINED = "It describes what doctor could examine, and changes nothing.";
const RELAYED = "It passes on a warning that has its own entry.";
const AS_WRITTEN = "The values are imported as the file has them.";

/** Why the default harms nothing. */
export const HARMLESS: Readonly<Record<string, string>> = {
  // Leadership and membership
  primary_lost: "It begins a failover, in which a promotion needs more evidence than silence.",
  promise_not_stored: "The node withholds the promise that it could not keep across a restart.",
  standby_out_of_sync: "The standby is excluded from automatic failover.",
  switchover_failed: UNCHANGED_LEADER,
  transfer_failed: UNCHANGED_LEADER,
  application_takeover_failed: UNCHANGED_LEADER,
  slow_leader: "The successor has the whole log before it leads.",
  failover_pause_unreadable: "Automatic failover is on, and keeps the sync mode's promise.",
  failover_resumed: "It reports the return to the default.",
  history_unwritten: "The history serves only diagnosis.",
  message_refused: "The message has no effect.",
  problem_persists: "It logs a problem that is more severe than a warning.",
  salvaged: MODE,
  tail_salvaged: MODE,
  "problem writes_left_behind": MODE,
  "problem no_primary_region": "The cluster remains one Raft group until the conversion ends.",

  // Regions and clocks
  region_unreachable: "Changes are retained for the region, or it later merges the state.",
  region_past_retention: "The region merges the whole state instead of the dropped changes.",
  region_facts_unknown: RETRIED,
  "problem region_waiting": "The changes are retained until the other region can apply them.",
  region_clock_ahead: CLOCK,
  clock_skew: "The log's time is the same on all replicas, and never moves back.",
  "problem clock_skew": CLOCK,
  "`the clock of ${show(id)}": CLOCK,
  "is before the last write at": CLOCK,

  // Log, storage and snapshots
  wal_tail_cut: "The truncated writes never became durable, so this node did not confirm them.",
  "it truncates the torn tail": "The torn writes never became durable.",
  checkpoint_failed: RETRIED,
  compaction_failed: RETRIED,
  snapshot_failed: RETRIED,
  storage_rolled_back: RETRIED,
  storage_check_postponed: "Only a check is postponed.",
  storage_mended: "The data was rebuilt from its records, or a stored hash proves it correct.",
  skip_not_saved: "The member that made the decision keeps it, and reports it again.",
  snapshot_restarted: TRANSFER,
  snapshot_sent: TRANSFER,
  snapshot_source_failed: TRANSFER,
  snapshot_stage_failed: TRANSFER,
  "snapshot-receiver.ts const level": TRANSFER,
  format_raised: "Earlier entries keep their rules, and the previous release still opens the data.",
  numeric_key_kept: "The key keeps its stored value.",
  numeric_key_duplicated: "The table keeps its stored values.",

  // Verification
  content_not_fixed: UNCOMPARED,
  content_not_released: UNCOMPARED,
  digest_failed: UNCOMPARED,
  flush_failed: UNCOMPARED,
  replica_not_compared: UNCOMPARED,
  dump_failed: "The report serves only diagnosis.",
  replica_repaired: KEPT,
  data_set_aside: KEPT,
  state_not_kept: "The state was unreadable, and a healthy replica replaces it.",

  // State machines
  command_undone: "The replica rebuilds its state without the command, as the leader did.",
  rebuilds_repeated: "A rebuild takes time, and restores the state before the command.",
  outcomes_not_recorded: "The record is only a check of the replay; the log is complete.",
  sqlite_call_unchecked: "The record is only a check of the replay; the log is complete.",
  "problem snapshot_incomplete": "The snapshot is not used, and the log is kept instead.",

  // Backups
  backup_gap: "The data is intact, and the backup continues from a new snapshot.",
  "has no backup yet": "The node writes the first one when it starts.",

  // SQLite and applications
  sqlite_locked: "Writes wait for the lock.",
  sqlite_pipe_unavailable: "Statements take a slower path to the same writer.",
  sqlite_socket_unavailable: "The node's own thread is served, and no other can reach the replica.",
  sqlite_foreign_keys_enforced: "The schema declares these actions, as better-sqlite3 runs them.",
  application_deposed: SUPERVISED,
  application_exited: SUPERVISED,
  application_killed: SUPERVISED,
  application_not_serving: SUPERVISED,
  application_resumed: SUPERVISED,
  application_takeover: SUPERVISED,
  "problem application_unstable": SUPERVISED,
  file_change_missed: "The next cut replicates the file, so nothing remains to be done.",
  file_corrupt: "The file is written again from the replica, before an instance can read it.",
  "problem files_slow_database": "Cuts take longer, and every response still waits for its own.",
  "problem files_interrupted": "Nothing that followed the change was acknowledged.",
  "problem files_behind": "Commits and responses wait for the changes before them.",

  // Listeners and resources
  bolt_off: "The node serves no Bolt, and advertises none.",
  memory_pressure: RESOURCES,
  query_thread_lost: RESOURCES,
  read_cache_full: RESOURCES,
  slow_query: RESOURCES,
  "use a faster or dedicated disk": RESOURCES,
  'name: "memory"': RESOURCES,
  'name: "open files"': RESOURCES,
  "is raised to its minimum": "The node gets the memory that it needs to work.",
  "exceeds the container's limit": "A killed node recovers its acknowledged writes from the log.",
  "bytes by the memory budget": RESOURCES,

  // Settings and doctor
  option_renamed: ALIAS,
  "is an alias of ${environmentName": ALIAS,
  "is an alias of ${own}": ALIAS,
  "dataDir is undefined": "The graph is kept, in the default directory.",
  "was examined through its data directory": EXAMINED,
  "does not run on the files in": EXAMINED,
  'detail: "is not running"': EXAMINED,
  "cannot write ${directory}": "It predicts that a start will fail, and changes nothing.",
  "without a fixed HTTP port": EXAMINED,

  // Imports and exports
  "is read as strings, because ${loss}": AS_WRITTEN,
  "is read as strings, ${stats.doubt}": AS_WRITTEN,
  "is not written as an integer": AS_WRITTEN,
  "like its stored values": AS_WRITTEN,
  "the apostrophes around the values": AS_WRITTEN,
  "seems to be a total": AS_WRITTEN,
  "rows without values are imported": AS_WRITTEN,
  "rows that equal the header are imported": AS_WRITTEN,
  "which resemble rows": "The field is read as RFC 4180 defines it.",
  "changes from ${describeType(old)}": AS_WRITTEN,
  "is imported as string, but": AS_WRITTEN,
  "are in quotes, and stay strings": AS_WRITTEN,
  "look like lists in brackets": AS_WRITTEN,
  "have missed rows too": "The statements run as the script has them, as in Neo4j.",
  "it has no records": "The file holds an empty array, so nothing is omitted.",
  "adds a relationship between nodes": AS_WRITTEN,
  "because their types differ": "The common type holds every value of each file.",
  "which are read as null": "The other values are not text, so the markers are no values.",
  "has digit groups": "Other columns show the decimal separator; otherwise the import asks.",
  "skipped the text above line": "The text is a title that does not have the table's columns.",
  "skipped empty rows or repeated headers": "These rows hold no values.",
  "in JSON's notation": "APOC writes lists and points so, and the file has its header.",
  "although neo4j-admin reads it as false":
    "The header declares a boolean, and the text means true.",
  "${ASSUMED_UTC}; the header": "The time of day is kept, in the zone that Neo4j assumes too.",
  "${ASSUMED_UTC}; append": "The time of day is kept, in the zone that Neo4j assumes too.",
  "is the direction; each edge": "The column is kept, and patterns match in both directions.",
  "drawing styles are ignored": "They are the layout of yEd or yFiles; other XML is imported.",
  "the data of the graph itself": "It is the file's metadata, and belongs to no node or edge.",
  "each undirected edge is one": "Patterns match a relationship in both directions.",
  "were imported with ids that differ": "The header names ids, and the import follows it.",
  "are not matched": "Ids of different groups are different ids, and no stored node changes.",
  "was imported before": "Repeating an import adds no duplicates.",
  "no rows were imported": "Repeating an import changes no stored table.",
  "import-cypher.ts run.warn(resumeWarning": "The import continues after what it has committed.",
  "sql-loader.ts run.warn(resumeWarning": "The import continues after what it has committed.",
  "the table is new": "It shows the inferred columns.",
  "run in the only database": "All statements run, and the script names no second database.",
  "--append has no effect": "The ids or keys already decide which rows are new.",
  "formulaWarning(cell)": "CSV holds the exact values, as programs need them, and as COPY writes.",

  // Relays
  "check-files.ts (warning ?": RELAYED,
  "config-reloader.ts logger.log": RELAYED,
  "run-server.ts logger.log": RELAYED,
  "renderProblems([problem])": RELAYED,
  "renderProblems(warnings)": RELAYED,
  "(violation.warning ?": RELAYED,
  "application-settings.ts warnings.push(line)": RELAYED,
  "problems.ts const status": RELAYED,
  "notifications.ts const word": RELAYED,
  "column-survey.ts run.warn": RELAYED,
  "housekeeper.ts this.#warn": RELAYED,
  "graphml-input.ts this.#run.warn": RELAYED,
  "import-cypher.ts run.warn(message)": RELAYED,
  "printers.ts warn(": RELAYED,
};

interface Refusal {
  readonly warnings: readonly string[];
  readonly reason: string;
  readonly file: string;
  /** A part of the title of the test in `file` that shows the refusal. */
  readonly test: string;
}

/** Warnings that are harmless only because the harmful step is refused. */
export const REFUSALS: readonly Refusal[] = [
  {
    warnings: ["arbiter_lost", "authority_lost", "claim_failed", "fenced", "lease_lost", "removed"],
    reason: "A node without the right to lead acknowledges no write.",
    file: "pkg/replication/ha-standby/core/failover/authority.test.ts",
    test: "HA-5 an empty in-sync set gives no write authority",
  },
  {
    warnings: ["disk_renewed"],
    reason: "The member has no vote until it has caught up.",
    file: "test/simulation/raft/bootstrap.test.ts",
    test: "RA-47 keeps its disk id and does not vote",
  },
  {
    warnings: ["region_waits"],
    reason: "Writes wait until all members can take part.",
    file: "pkg/replication/multi-region/mode.test.ts",
    test: "MR-53 bootstrap and writes wait",
  },
  {
    warnings: [
      "wal_full",
      "stopped_behind",
      "storage_behind",
      "free_space_unknown",
      "[replication] Refusing writes",
      "bytesText(free)} free",
    ],
    reason: "A write that does not fit is refused; acknowledged ones are in the log.",
    file: "test/guarantees/cases/low-disk.ts",
    test: "a nearly full disk refuses writes",
  },
  {
    warnings: ["entry_refused"],
    reason: "The write has no effect, and its client gets the error.",
    file: "pkg/storage/graph/write-set-limit.test.ts",
    test: "ST-70 limits the size of a write set",
  },
  {
    warnings: ["copy_failed", "replica_not_repaired", "no repair can start"],
    reason: "The replica refuses strong reads until it is repaired.",
    file: "test/simulation/verification.test.ts",
    test: "VF-9 a replica under repair refuses strong reads",
  },
  {
    warnings: ["state_overruled"],
    reason: "The replica is unavailable until it has the leader's state.",
    file: "test/chaos/exceptions.test.ts",
    test: "SM-33 an overruled member copies once",
  },
  {
    warnings: ["problem command_failed"],
    reason: "The command changed nothing, and its client got the error.",
    file: "test/simulation/exceptions/cases.test.ts",
    test: "SM-25 an exception fails only its call",
  },
  {
    warnings: ["leader_task_failed"],
    reason: "The task got the error of its write, and is restarted on the leader.",
    file: "test/simulation/application-node.test.ts",
    test: "SM-21 restarts after an exception",
  },
  {
    warnings: ["backup_awaited"],
    reason: "The empty node starts no new database before the backup has responded.",
    file: "test/integration/sqlite/first-start.test.ts",
    test: "BK-31 a node creates and adopts nothing",
  },
  {
    warnings: ["sqlite_open_waiting"],
    reason: "The application waits instead of using an incomplete database.",
    file: "test/integration/sqlite/preload.test.ts",
    test: "AF-1 a primary does not start empty",
  },
  {
    warnings: ["sqlite_readers_ended"],
    reason: "The readers get an error, and no write is affected.",
    file: "test/integration/sqlite/wal-file.test.ts",
    test: "ends a read transaction before its WAL file fills the disk",
  },
  {
    warnings: ["sqlite_table_unsupported"],
    reason: "The statements fail instead of letting replicas differ.",
    file: "test/integration/sqlite/adoption.test.ts",
    test: "tables that reject a write",
  },
  {
    warnings: ["belongs to the database in"],
    reason: "The node gets its data from a peer or a backup, or refuses to start.",
    file: "test/integration/sqlite/guard-file.test.ts",
    test: "and refuses another node",
  },
  {
    warnings: [
      "application_unreplicated",
      "so it replicates nothing",
      "a database is opened read-only",
    ],
    reason: "In a cluster, a driver refuses to write another database.",
    file: "test/integration/sqlite/write-guard.test.ts",
    test: "WR-1 a driver creates no unlisted database",
  },
  {
    warnings: ["problem files_near_limit"],
    reason: "Writes beyond the limit are refused.",
    file: "test/integration/sqlite/write-guard.test.ts",
    test: "WR-2 refuses new files and content past a limit",
  },
  {
    warnings: ["problem files_unheld"],
    reason: "In a cluster, an instance whose clients can reach unheld output is ended.",
    file: "test/integration/sqlite/run-responses.test.ts",
    test: "HO-5 is ended in a replicated mode",
  },
  {
    warnings: ["file_set_aside", "problem files_set_aside"],
    reason: "The files are kept. No instance starts on one of several differing first copies.",
    file: "test/integration/sqlite/run-files.test.ts",
    test: "FS-14 asks which copy is right at the first start",
  },
  {
    warnings: ["files_unlisted"],
    reason: "In a cluster, the kernel refuses the write, or the writer's connection is closed.",
    file: "test/integration/sqlite/run-confined.test.ts",
    test: "WR-5 an unlisted write in an opened tree is not acknowledged",
  },
  {
    warnings: ["file_failed"],
    reason: "The instance that made the change was ended, or the member starts none.",
    file: "test/integration/sqlite/files-member.test.ts",
    test: "a member that cannot write a file starts no instance",
  },
  {
    warnings: ["bolt_plain_refused"],
    reason: "The connection is refused.",
    file: "pkg/database/frontend/bolt/server.test.ts",
    test: "refuses a plaintext client before authentication",
  },
  {
    warnings: ["postgres_plain_refused"],
    reason: "The connection is refused.",
    file: "test/integration/sql/postgres.test.ts",
    test: "PW-6 refuses a client without TLS",
  },
  {
    warnings: ["sign_in_refused"],
    reason: "The request is refused.",
    file: "pkg/database/frontend/bolt/server.test.ts",
    test: "refuses a wrong password, as HTTP does",
  },
  {
    warnings: [
      "transport_rejected",
      "path} expires",
      "path} expired",
      "is not valid before",
      "its extendedKeyUsage lacks",
    ],
    reason: "A peer that cannot prove its identity is refused.",
    file: "test/integration/transport/transport-tls.test.ts",
    test: "TR-30 a client certificate %s is rejected",
  },
  {
    warnings: ["environment_not_read"],
    reason: "Variables that decide where the data is, or who has copies, are refused.",
    file: "test/integration/library/embedding.test.ts",
    test: "CF-37 without env, refuses to ignore",
  },
  {
    warnings: ["and move the data there"],
    reason:
      "The directory was provided by the user, or has outlived a deployment; a new one is refused.",
    file: "test/integration/library/process-managers.test.ts",
    test: "creates no data directory that a deployment or build would delete",
  },
  {
    warnings: ["is read with a decimal point"],
    reason: "The digits stay as written; a column in doubt is refused.",
    file: "test/integration/transfer/csv.test.ts",
    test: "names the flag that decides",
  },
  {
    warnings: ["ignored the first column"],
    reason: "It counts the rows from 0 or 1; other values are refused.",
    file: "test/integration/transfer/csv.test.ts",
    test: "drops an unnamed first column only if it counts the rows",
  },
];

const UNUSED = "The user set what this program or mode does not use.";
const TOPOLOGY = "The user chose the number of nodes, the arbiter and the peers.";
const UNEQUAL = "The user gave the members different settings.";
const NOT_APPLIED = "The user changed a setting, and has not restarted or reloaded the node.";
const SECOND_WRITER = "The user gave two instances the same backup URL.";
const BACKUP =
  "The user placed the backup in the data directory, replaced its key or removed parts.";
const PAST_THE_NODE = "The user let another program write to the file.";

/** Which explicit choice causes the warning. */
export const CHOSEN: Readonly<Record<string, string>> = {
  // Commands of an operator
  entry_skipped: "nornicctl skip-entry.",
  failover_paused: "nornicctl failover pause.",
  "problem failover_paused": "nornicctl failover pause.",
  "problem region_given_up": "nornicctl region give-up.",
  region_repaired: "nornicctl region repair.",
  replica_kept: "nornicctl verify --keep.",
  "problem rejoin_pending": "nornicctl rejoin.",
  "a rejoin is pending": "nornicctl rejoin.",
  stop_forced: "A second signal; the next start recovers from the log.",
  "problem protection_inactive": "The operator postpones upgrade finish, to be able to go back.",

  // The deployment
  fault_tolerance_limited: TOPOLOGY,
  "problem fault_tolerance_limited": TOPOLOGY,
  "add or remove one": TOPOLOGY,
  region_removed: "The user removed the region from cluster.remote_regions.",
  learner_demoted: "cluster.raft.learner.",
  learner_still_votes: "cluster.raft.learner.",
  settings_differ: UNEQUAL,
  "problem settings_differ": UNEQUAL,
  "differs from this node's": UNEQUAL,
  sqlite_versions_differ: "The user installed different versions of SQLite on the members.",
  restart_needed: NOT_APPLIED,
  "problem settings_changed": NOT_APPLIED,
  "the running node reports no backup": NOT_APPLIED,
  "problem secret_not_loaded": "The user removed the file; some deployments do so after the start.",
  lock_not_shared: "The user put the data directory on a file system without shared locks.",
  "appears to be in memory": "The user put the data directory on a file system in memory.",
  "With the option network": "The call passes the option network.",

  // Backups
  backup_empty: "backup.restore_if_empty, with a backup that has no data yet.",
  backup_owner_silent: "backup.restore_if_empty, which replaces an instance that does not respond.",
  backup_handover: SECOND_WRITER,
  backup_reclaimed: SECOND_WRITER,
  backup_taken_over: SECOND_WRITER,
  backup_warning: BACKUP,
  "problem backup_at_risk": BACKUP,

  // The application
  result_changed: "The application changed a command's result, or its apply is not deterministic.",
  state_returned:
    "withChecks. The command ran as written on every replica, and a correct query can look the same.",
  commands_unchecked:
    "The previous version lists no commands, or the user deploys while all its members are down.",
  "this member does not list": "The user has returned to an earlier, shorter list.",
  sqlite_source_empty: "The option from names an empty file.",
  sqlite_file_created: PAST_THE_NODE,
  "problem sqlite_file_created": PAST_THE_NODE,
  "problem sqlite_file_modified": PAST_THE_NODE,
  "problem sqlite_source_differs": PAST_THE_NODE,
  sqlite_file_unguarded: "The user denied the node write access to the file's directory.",
  "problem sqlite_file_unguarded": "The user denied the node write access to the file's directory.",

  // Settings and options without effect
  "whyNoEffect(setting, values)": UNUSED,
  "witness: has no effect on openGraph": UNUSED,
  'report("hrana.addr"': UNUSED,
  "hrana.addr has no effect": UNUSED,
  "sqlite_file has no effect": UNUSED,
  "files has no effect": "The user set it for nornicd, which has no application, or under run.",
  "cluster.release_id has no effect": UNUSED,
  "${unsupported.snapshotSettings}": UNUSED,
  "has no effect: ${reason}": UNUSED,
  'report("bolt.tls_level"': UNUSED,
  'report("cluster.ha.sync_fallback"': UNUSED,
  "isUsed ? undefined : true": UNUSED,
  "only its tokens are accepted": "The user set both; the password admits nobody.",
  "is a setting of NornicDB": "The user set a variable of NornicDB.",

  // Imports and exports
  "--header replaces line": "--header.",
  "some rows have too few fields": "--pad-short-rows.",
  "ignored values in columns without a name": "--ignore-extra-columns.",
  "ignored the unknown fields": "--ignore-extra-columns.",
  "this format omits the": "The user chose a format that holds only a graph, or only tables.",
  "this format omits indexes": "The user chose a format without a schema.",
  "so it is written as rows": "The user's --query returns such values, and all are written.",
};

const GUARD = "A job that archives only the named database, as with tar, saves the guard.";

/** Defaults that can still do harm. Each needs another default or a refusal. */
export const KNOWN_GAPS: Readonly<Record<string, string>> = {
  "it bootstraps a new cluster without asking":
    "A primary region without remote regions that loses its disks starts empty.",

  // An application's files
  "problem files_unconfined":
    "Without Landlock, a failover loses what a native module or another program wrote outside the working directory.",
  "problem files_differ": "A successor may lack code that was installed on one member only.",
  "problem files_unencrypted":
    "Without a key, the secrets among the listed files are readable in the backup.",
  sqlite_file_guarded: GUARD,
  "problem backup_missing": GUARD,
};
