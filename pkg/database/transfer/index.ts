/**
 * Import and export, for `nornicctl` and the library. Files are read and written on the client,
 * which reaches the node through the `Database` interface. An offline import writes a new store
 * instead, through `offline/offline-store.ts`.
 *
 * Algorithm: an import reads its input at least twice, first to find the bad rows and then to write
 * it in batches. Nodes and relationships get ids that depend only on the input, and are created on
 * condition that they are absent. Scripts and table rows advance a checkpoint in the transactions
 * that write them. An export converts the lossless format, which the node streams from one snapshot.
 *
 * Invariants:
 * - Repeating an interrupted import writes each record once.
 * - Each record that is read is counted once as created, matched, executed, skipped or rejected.
 * - Memory does not grow with the input: ids are checked in a hash table that spills to disk.
 * - Input that can be read in two ways is rejected, with the option that decides it.
 *
 * `import/import-data.ts` and `export/export-data.ts` are the entry points, and are loaded on demand.
 */

export type { Counters, Database, QueryRows, Statement } from "./database.ts";
export { DatabaseError, databaseError, TransferError } from "./errors.ts";
export type {
  BadRow,
  ExportOptions,
  ExportResult,
  ExportTarget,
  ImportOptions,
  ImportPlan,
  ImportResult,
  ImportSource,
  Progress,
} from "./options.ts";
