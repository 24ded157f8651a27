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

export { Archiver } from "./archive/archiver.js";
export type { ArchiveSchedule } from "./archive/archiver-deps.js";
export type { RunningArchiver } from "./archive/node-archive.js";
export type { ArchiveProgress, ArchiveSource } from "./archive/source.js";
export type { Catalog, History } from "./catalog.js";
export { BackupError } from "./errors.js";
export type { RestoredFrom } from "./identity.js";
export type { ObjectStore } from "./object-store.js";
export { requestReplacement } from "./ownership/replacement.js";
export { BACKUP_RULES } from "./ownership/rules.js";
export { planRecovery, type RecoveryPlan, requireSegments, startOf } from "./recovery/plan.js";
export { originOf, replay } from "./recovery/replay.js";
export { chooseHistory, type RecoveryTarget } from "./recovery/target.js";
export { Repository, type SnapshotOrigin } from "./repository.js";
export type { StoreLocation } from "./stores/open-store.js";
