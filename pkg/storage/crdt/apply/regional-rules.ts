import { invariant, type JsonValue, type RegionId } from "../../../base/index.ts";
import type { Envelope } from "../../../replication/command-envelope.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { EntityText, RegionQuery, RegionResult } from "../../../replication/ports/index.ts";
import { isFeatureEnabled } from "../../apply/format-level.ts";
import { runToCompletion } from "../../apply/slices.ts";
import {
  type Counts,
  type Prepared,
  refusedBy,
  refusedCommand,
  type StateRules,
} from "../../apply/state-engine.ts";
import { applyOperations } from "../../graph/apply-operations.ts";
import { type DecodedCommand, readCommand } from "../../graph/commands.ts";
import { effectsText } from "../../graph/effects.ts";
import { GraphRules } from "../../graph/graph-rules.ts";
import { type IndexRecord, indexId } from "../../graph/records.ts";
import { WriteSet } from "../../graph/write-set.ts";
import type { DigestSums } from "../../integrity/digest-sums.ts";
import { markGuarded, toEntityWrites } from "../../migrations/entity-writes.ts";
import {
  evaluateUserCommand,
  isUserCommand,
  resultOf,
  writeUsers,
} from "../../users/user-rules.ts";
import { REGION_COMMAND, readRegionOperation } from "../codec/region-commands.ts";
import { CLOSED_NOTE, encodeRegion, REGION_NOTE, type Region } from "../codec/region-record.ts";
import { ConflictChangeBuffer } from "../conflicts/change-buffer.ts";
import { type ClosedEntry, closedName, diffClosed } from "../conflicts/closed-conflicts.ts";
import {
  type ConflictNotice,
  ConflictNotificationBuffer,
  type ConflictNotifications,
} from "../conflicts/notifications.ts";
import { ViolationMarks } from "../conflicts/violation-marks.ts";
import { overwriteEntities, repairableEntities } from "../history/history-operations.ts";
import { isReadable } from "../inspect/examine-entity.ts";
import { inspectRegion } from "../inspect/inspect-region.ts";
import { Pins } from "../inspect/pins.ts";
import { REGION_LIMITS } from "../limits.ts";
import { isUserKey } from "../merge/entity.ts";
import { join } from "../merge/version-vector.ts";
import type { EntityWrite } from "../merge/write-change.ts";
import { PendingChanges } from "../store/pending-changes.ts";
import type { RegionFile } from "../store/region-file.ts";
import {
  type ChangeRun,
  noteDigestKey,
  noteRecord,
  type RegionStore,
  type TextRecord,
} from "../store/region-store.ts";
import { writePages } from "../store/staged-pages.ts";
import { withClaims } from "./claim-writes.ts";
import { type CommandResult, type EncodedChange, encodeLocalChange } from "./command-result.ts";
import { toCommandWrites } from "./command-writes.ts";
import type { GcRange } from "./entity-write-set.ts";
import { materialize, type Session } from "./materialize.ts";
import { openSession, type RegionalOptions, regionOfNotes } from "./open-session.ts";
import { NOTHING_TESTED, testedKeys } from "./preconditions.ts";
import { runRegionOperation } from "./region-operations.ts";
import { retainsConflicts } from "./resolve-operation.ts";
import { schemaKeyOf, schemaWrites, unpublishedSchema } from "./schema-replication.ts";
import { mergedUser, unpublishedUsers, userWrites } from "./user-replication.ts";

/**
 * Placeholder for a command's change stream events when they exceed the size limit. The command is
 * applied anyway, because remote changes cannot be refused.
 */
const OMITTED = '[{"kind":"omitted"}]';

/**
 * Applies log entries to the graph of a region: every write also records CRDT metadata, and changes
 * from other regions are merged in. Until the bootstrap, `GraphRules` applies them.
 */
export class RegionalRules implements StateRules {
  readonly #store: RegionStore;
  readonly #graph: GraphRules;
  readonly #options: RegionalOptions;
  readonly #file: RegionFile | undefined;
  readonly #pins = new Pins();
  readonly #pending = new PendingChanges();
  readonly #notifications = new ConflictNotificationBuffer((notice, index) =>
    this.conflictChanges.opened(notice, index),
  );
  conflictChanges = new ConflictChangeBuffer();
  #region: Region | undefined;
  #note: TextRecord | undefined;
  /** Log index of an update to the region's metadata that is not encoded and hashed yet. */
  #noteDue: number | undefined;
  #closed = new Map<string, TextRecord>();
  #droppedTo: Region["floor"] = new Map();
  /**
   * True once a scan has found no index, constraint or user that still has to be replicated to other
   * regions. Later schema writes are replicated as they happen, so the scan need not be repeated.
   */
  #isSchemaPublished = false;

  constructor(store: RegionStore, options: RegionalOptions, file?: RegionFile) {
    this.#file = file;
    this.#store = store;
    this.#graph = new GraphRules(store, store.tableRows);
    this.#options = options;
    this.reload();
  }

  get level(): number {
    return this.#graph.level;
  }

  set level(level: number) {
    this.#graph.level = level;
  }

  get counts(): { readonly nodes: number; readonly edges: number } {
    return this.#graph.counts;
  }

  set counts(counts: Counts) {
    this.#graph.counts = counts;
  }

  /** The region's metadata; undefined before bootstrap. */
  get region(): Region | undefined {
    return this.#region;
  }

  get hasUnpublishedSchema(): boolean {
    return this.#unpublishedSchema().length > 0;
  }

  conflictNews(after: number): ConflictNotifications {
    return { ...this.#notifications.since(after), strategy: this.#region?.settings.strategy };
  }

  /** The changes of `origin` that are applied here but not yet written to SQLite. */
  pendingChanges(origin: RegionId): Omit<ChangeRun, "origin"> | undefined {
    return this.#pending.of(origin);
  }

  inspect(query: RegionQuery): RegionResult {
    const region = this.#bootstrapped();
    const deps = {
      region,
      session: this.#open(region),
      pins: this.#pins,
      conflictChanges: this.conflictChanges,
      file: this.#requireFile(),
    };
    return deps.file.store.readOnly(() => inspectRegion(query, deps));
  }

  #requireFile(): RegionFile {
    invariant(this.#file !== undefined, "only a store in a file is inspected or repaired");
    return this.#file;
  }

  #bootstrapped(): Region {
    if (this.#region !== undefined) return this.#region;
    throw new ReplicationError("CONFLICT", "the region is not bootstrapped yet");
  }

  /** Discards the in-memory state and reloads it from the store. */
  reload(): void {
    this.#pending.clear();
    this.#pins.clear();
    this.#isSchemaPublished = false;
    this.#noteDue = undefined;
    this.#droppedTo = new Map();
    const notes = new Map([...this.#store.notes()].map((note) => [note.id, note]));
    this.#region = regionOfNotes(notes, this.#options.rules);
    this.conflictChanges = new ConflictChangeBuffer(this.#region?.meta.have);
    this.#note = notes.get(REGION_NOTE);
    notes.delete(REGION_NOTE);
    this.#closed = notes;
  }

  /** Runs before every commit, after `settle` has encoded the metadata. */
  flush(): void {
    this.#writeChanges();
    if (this.#note !== undefined) this.#store.changeNote(undefined, this.#note);
    const floor = this.#region?.floor ?? new Map();
    for (const [origin, upTo] of floor) {
      if (upTo > (this.#droppedTo.get(origin) ?? 0)) this.#store.dropChanges(origin, upTo);
    }
    this.#droppedTo = floor;
  }

  #writeChanges(): void {
    const region = this.#region;
    for (const run of this.#pending.take()) {
      // Changes from other regions are stored only to relay them, so skip those that every region
      // already has. With only two regions, no remote change is ever stored.
      const isRelayed = run.origin !== region?.settings.self;
      const floor = isRelayed ? (region?.floor.get(run.origin as RegionId) ?? 0) : 0;
      if (run.firstSeq + run.texts.length - 1 > floor) this.#store.appendChanges(run);
    }
  }

  prepare(envelope: Envelope, index: number): Prepared {
    if (isUserCommand(envelope, this.level)) return this.#prepareUsers(envelope, index);
    if (envelope.type !== REGION_COMMAND) {
      return this.prepareCommand(readCommand(envelope, this.level), index);
    }
    return this.#orRefused(() => {
      const operation = readRegionOperation(envelope, this.level);
      if (operation.op === "repair")
        return this.#prepareRepair(
          repairableEntities(operation, this.#bootstrapped(), this.#store),
          index,
        );
      const done = runRegionOperation(operation, {
        region: this.#region,
        wallMs: envelope.timestampMs,
        level: this.level,
        counts: this.counts,
        rules: this.#options.rules,
        open: (region, slice) => this.#open(region, slice),
        publishSchema: (session) => this.#publishSchema(session, envelope.timestampMs),
      });
      return this.#prepared(done, index);
    });
  }

  /** See `GraphRules.prepareCommand`. */
  prepareCommand(command: DecodedCommand, version: number): Prepared {
    const region = this.#region;
    if (region === undefined) return this.#graph.prepareCommand(command, version);
    if (command.refusal !== undefined) return refusedCommand(command.refusal);
    const writeSet = new WriteSet(this.#store);
    const applied = runToCompletion(applyOperations(writeSet, command, version, this.level));
    if ("code" in applied) return refusedCommand(applied);
    return this.#orRefused(() => {
      const session = this.#open(region);
      const published = this.#publishSchema(session, command.timestampMs);
      const writes = this.#writesOf(command, writeSet, session);
      if (isFeatureEnabled("regionSchema", this.level)) writes.push(...schemaWrites(writeSet));
      const changes = [...published, ...this.#localChange(session, writes, command.timestampMs)];
      const value = applied as unknown as JsonValue;
      return this.#prepared({ ...session, changes, published, value, writeSet }, version);
    });
  }

  /** The old rows may be unreadable, so the new ones can be derived only after they are purged. */
  #prepareRepair(texts: readonly EntityText[], version: number): Prepared {
    const repaired = texts.map(([key]) => key);
    const value = { op: "repair", repaired };
    const commit = (digest: DigestSums): void => {
      if (texts.length === 0) return;
      this.settle(digest);
      this.flush();
      this.#pins.clear();
      const { content, counts } = this.#requireFile().purge(repaired, version);
      digest.setShards(content.sums);
      this.counts = counts;
      const session = this.#open(this.#bootstrapped());
      const keys = overwriteEntities(session, texts).filter((key) => isReadable(session, key));
      this.#prepared({ ...session, changes: [], keys, value }, version).commit(digest);
    };
    return { outcome: { ok: true, value }, effects: texts.length === 0 ? "[]" : OMITTED, commit };
  }

  #dropAllChanges(): void {
    this.#pending.clear();
    this.#pins.clear();
    this.#droppedTo = new Map();
    for (const origin of this.#bootstrapped().meta.have.keys())
      this.#store.dropChanges(origin, Number.MAX_SAFE_INTEGER);
  }

  #writesOf(command: DecodedCommand, writeSet: WriteSet, session: Session): EntityWrite[] {
    const { operations } = command;
    if (isFeatureEnabled("writeIntents", this.level)) {
      const retains = retainsConflicts(session.state, this.level);
      const whole = toCommandWrites(operations, writeSet, session, retains);
      if (!isFeatureEnabled("consumption", this.level)) return whole;
      const isTesting = isFeatureEnabled("preconditionClaims", this.level);
      const tested = isTesting ? testedKeys(command, writeSet) : NOTHING_TESTED;
      return withClaims(whole, operations, writeSet, session, tested);
    }
    const writes = toEntityWrites(writeSet, session);
    return isFeatureEnabled("guardedWrites", this.level) ? markGuarded(writes, operations) : writes;
  }

  #prepareUsers(envelope: Envelope, version: number): Prepared {
    const region = this.#region;
    if (region === undefined) return this.#graph.prepare(envelope, version);
    return this.#orRefused(() => {
      const writeSet = evaluateUserCommand(this.#store.tableRows, envelope.data, this.level);
      const session = this.#open(region);
      const published = this.#publishSchema(session, envelope.timestampMs);
      const writes = userWrites(writeSet);
      const changes = [...published, ...this.#localChange(session, writes, envelope.timestampMs)];
      return this.#prepared({ ...session, changes, published, value: resultOf(writeSet) }, version);
    });
  }

  #unpublishedSchema(): readonly EntityWrite[] {
    const isReplicated = this.#region !== undefined && isFeatureEnabled("regionSchema", this.level);
    if (!isReplicated || this.#isSchemaPublished) return [];
    const writes = [...unpublishedSchema(this.#store), ...unpublishedUsers(this.#store)];
    this.#isSchemaPublished = writes.length === 0;
    return writes;
  }

  /**
   * Returns one change per index, constraint or user that is not replicated to other regions yet. A
   * single change for all of them could exceed the size limit.
   */
  #publishSchema(session: Session, wallMs: number): readonly EncodedChange[] {
    return this.#unpublishedSchema().flatMap((write) =>
      this.#localChange(session, [write], wallMs),
    );
  }

  #localChange(
    { state }: Session,
    writes: readonly EntityWrite[],
    wallMs: number,
  ): EncodedChange[] {
    if (writes.length === 0) return [];
    const ending = {
      how: "overwritten",
      retains: retainsConflicts(state, this.level),
      hasOwnVersions: isFeatureEnabled("ownVersions", this.level),
    } as const;
    return [encodeLocalChange(state.write(writes, wallMs, ending), this.level)];
  }

  #orRefused(body: () => Prepared): Prepared {
    try {
      return body();
    } catch (error) {
      return refusedBy(error);
    }
  }

  #open(region: Region, slice?: GcRange): Session {
    return openSession(this.#store, region, this.#options, slice);
  }

  #prepared(work: CommandResult, version: number): Prepared {
    const { state, entities, changes, value } = work;
    const changed = entities.changedKeys();
    const keys = work.keys === undefined ? changed : [...new Set([...changed, ...work.keys])];
    const writeSet = materialize(work, keys, { own: work.writeSet, version });
    const users = keys
      .filter(isUserKey)
      .map((key) => [key.slice(2), mergedUser(entities.get(key))] as const);
    return {
      outcome: { ok: true, value },
      effects: effectsText(writeSet) ?? OMITTED,
      commit: (digest) => {
        this.#pins.preserve(entities);
        if (work.dropsChanges) this.#dropAllChanges();
        const write = () => {
          this.#graph.commit(writeSet, digest);
          entities.commit(digest, version);
        };
        const isBulk = keys.length > 1 && writeSet.indexes.size === 0;
        if (isBulk && this.#store.batchInserts !== undefined) this.#store.batchInserts(write);
        else write();
        if (users.length > 0) writeUsers(this.#store.tableRows, users, version, digest);
        if (work.pages) writePages(this.#store, work.pages, version, digest);
        for (const { change, text } of changes) this.#pending.add(change, text);
        const region = work.region ?? (this.#region as Region);
        const floor = join(region.floor, state.stable());
        const updated = { ...region, meta: state.meta, floor };
        this.#updateRegion(updated, { digest, version, isChanged: changes.length > 0 });
        // A copy of another region replaces the conflicts without applying their changes.
        if (work.dropsChanges) this.conflictChanges = new ConflictChangeBuffer(updated.meta.have);
        this.#notifications.note(work, version);
        this.#markViolations(work, writeSet, digest, version);
        // A merge skips sequence numbers, and the buffer holds only consecutive ones.
        if (work.mergedAfter || this.#pending.chars > REGION_LIMITS.pendingCharsMax)
          this.#writeChanges();
      },
    };
  }

  #markViolations(
    work: CommandResult,
    writeSet: WriteSet,
    digest: DigestSums,
    version: number,
  ): void {
    const store = this.#store;
    if (!isFeatureEnabled("regionSchema", this.level)) return;
    if (store.definitions().length === 0 && writeSet.indexes.size === 0) return;
    const isLocal = work.writeSet !== undefined;
    const published = new Set(work.published?.map(({ change }) => change.entities[0]?.key));
    const isUnchecked = (constraint: IndexRecord) =>
      (!isLocal && writeSet.indexes.has(indexId(constraint))) ||
      (published.size > 0 && published.has(schemaKeyOf(constraint)));
    const withSession = (body: (session: Session) => void) => {
      const session = this.#open(this.#region as Region);
      body(session);
      session.entities.commit(digest, version);
    };
    const report = (notice: ConflictNotice) => this.#notifications.add(notice, version);
    new ViolationMarks({ store, withSession, report }, writeSet).update(isUnchecked, isLocal);
  }

  /**
   * Replaces the region's metadata. If its encoding differs from the stored one, the state digest
   * must be updated. After a command that applied changes it always differs, so encoding is
   * deferred until `settle` is called. After any other command the metadata is encoded at once and
   * compared.
   */
  #updateRegion(region: Region, { digest, version, isChanged }: RegionUpdate): void {
    if (this.#region?.meta.closed !== region.meta.closed) {
      this.#updateClosed(region.meta.closed, digest, version);
    }
    if (!isChanged) this.settle(digest);
    this.#region = region;
    this.#noteDue = version;
    if (!isChanged) this.settle(digest);
  }

  /** Encodes a pending update of the region's metadata, and adds its hash to the digest. */
  settle(digest: DigestSums): void {
    const version = this.#noteDue;
    this.#noteDue = undefined;
    if (version === undefined || this.#region === undefined) return;
    const text = encodeRegion(this.#region);
    if (text === this.#note?.text) return;
    const note = noteRecord(REGION_NOTE, text, version);
    digest.change(noteDigestKey(REGION_NOTE), this.#note?.hash ?? 0, note.hash);
    this.#note = note;
  }

  #updateClosed(entries: readonly ClosedEntry[], digest: DigestSums, version: number): void {
    const before = this.#region?.meta.closed ?? [];
    const { gone, added } = diffClosed(before, entries, this.#options.rules);
    this.conflictChanges.ended(added, version);
    for (const entry of gone) {
      this.#changeClosed(this.#closed.get(noteOf(entry)), undefined, digest);
    }
    for (const entry of added) {
      const note = noteRecord(noteOf(entry), JSON.stringify(entry), version);
      this.#changeClosed(undefined, note, digest);
    }
  }

  #changeClosed(
    before: TextRecord | undefined,
    after: TextRecord | undefined,
    digest: DigestSums,
  ): void {
    const { id } = (after ?? before) as TextRecord;
    digest.change(noteDigestKey(id), before?.hash ?? 0, after?.hash ?? 0);
    this.#store.changeNote(before, after);
    if (after === undefined) this.#closed.delete(id);
    else this.#closed.set(id, after);
  }
}

function noteOf(entry: ClosedEntry): string {
  return `${CLOSED_NOTE}${closedName(entry)}`;
}

interface RegionUpdate {
  readonly digest: DigestSums;
  readonly version: number;
  /** The command applied a write, so the region's metadata is certain to differ. */
  readonly isChanged: boolean;
}
