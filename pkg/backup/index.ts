/**
 * Continuous backup and point-in-time recovery, by WAL archiving as in PostgreSQL.
 *
 * The leader's `Archiver` copies applied log entries to an object store as segments, and adds a
 * snapshot now and then. Each leader writes a timeline of its own, which names the position at which
 * it continues another, so diverged histories never share an object. A restore picks a history from
 * the object names, loads its last snapshot before the target and replays the segments after it.
 * `ownership` decides which writer may open a timeline.
 *
 * Only `stores` touches the machine. See docs/architecture/wal.md for the design.
 */

export { Archiver } from "./archive/archiver.ts";
export type { ArchiveSchedule } from "./archive/archiver-deps.ts";
export type { RunningArchiver } from "./archive/node-archive.ts";
export type { ArchiveProgress, ArchiveSource } from "./archive/source.ts";
export type { Catalog, History } from "./catalog.ts";
export { BackupError } from "./errors.ts";
export type { RestoredFrom } from "./identity.ts";
export type { ObjectStore } from "./object-store.ts";
export { requestReplacement } from "./ownership/replacement.ts";
export { BACKUP_RULES } from "./ownership/rules.ts";
export { planRecovery, type RecoveryPlan, requireSegments, startOf } from "./recovery/plan.ts";
export { originOf, replay } from "./recovery/replay.ts";
export { chooseHistory, type RecoveryTarget } from "./recovery/target.ts";
export { Repository, type SnapshotOrigin } from "./repository.ts";
export type { StoreLocation } from "./stores/open-store.ts";
