import type { AuditLog, Origin } from "../../admin/auth/audit-log.ts";
import type { Authenticator } from "../../admin/auth/authentication.ts";
import type { Principal } from "../../admin/auth/principal.ts";
import { stringifyJson } from "../../base/index.ts";
import { type Receipt, ReplicationError, type Replicator } from "../../replication/index.ts";
import type { WriteOptions } from "../../replication/replicator.ts";
import type { Conflict } from "../../storage/crdt/conflicts/conflict.ts";
import { noOpenConflict } from "../../storage/crdt/conflicts/open-conflicts.ts";
import {
  type ConflictStorage,
  type ResolutionArgs,
  toConflictId,
  toResolution,
} from "./conflict-resolutions.ts";
import { findOutcome } from "./request-id.ts";

/** The program that embeds the database has no principal, and is an administrator. */
export interface ConflictCaller {
  readonly principal?: Principal | undefined;
  readonly origin?: Origin | undefined;
}

export interface PendingResolution {
  /** Whether it changes the data, as of the time when it was prepared. */
  readonly changed: boolean;
  commit(options: WriteOptions): Promise<Receipt>;
}

interface ConflictStatementsDeps {
  /** Undefined unless the node belongs to an active-active region. */
  readonly storage: ConflictStorage | undefined;
  readonly replicator: Replicator;
  readonly service: { readonly authenticator: Authenticator; readonly audit: AuditLog };
}

const PAGE_ENTITIES = 1_000;
/** A statement holds the whole listing in memory. */
const LISTING_CHARS_MAX = 16 * 1024 * 1024;

/** Cypher's access to conflicts, with the role and the audit entries of the admin routes. */
export class ConflictStatements {
  readonly #deps: ConflictStatementsDeps;

  constructor(deps: ConflictStatementsDeps) {
    this.#deps = deps;
  }

  /** @throws ReplicationError `FORBIDDEN` | `TOO_LARGE` */
  async list(caller: ConflictCaller): Promise<readonly Conflict[]> {
    this.#authorize(caller, "list conflicts");
    const { storage } = this.#deps;
    const pages: (readonly Conflict[])[] = [];
    let chars = 0;
    for (let after: string | undefined = ""; storage && after !== undefined;) {
      const { conflicts, next } = await storage.conflicts(after, PAGE_ENTITIES);
      pages.push(conflicts);
      chars += JSON.stringify(conflicts).length;
      if (chars > LISTING_CHARS_MAX) throw tooManyConflicts();
      after = next;
    }
    return pages.flat();
  }

  /** Validates a resolution against the leader's state, and writes nothing. */
  async prepare(
    caller: ConflictCaller,
    args: ResolutionArgs,
    options: Pick<WriteOptions, "timeoutMs" | "signal">,
  ): Promise<PendingResolution> {
    this.#authorize(caller, ACTION);
    const { storage, replicator, service } = this.#deps;
    if (storage === undefined) throw noOpenConflict(toConflictId(args.id));
    await replicator.read("LEADER", options);
    const { id, command, preview } = await toResolution(args, storage, replicator);
    const { requestId } = command;
    const find = async (key: string) => storage.findRequest?.(key);
    const earlier = requestId === undefined ? undefined : await findOutcome(find, requestId);
    // The conflict of a repeated request has ended. Below format level 15, its result has no `changed`.
    const changed = earlier?.ok ? Object(earlier.value).changed !== false : await preview();
    const commit = (writeOptions: WriteOptions): Promise<Receipt> => {
      this.#authorize(caller, ACTION);
      const apply = (): Promise<Receipt> => replicator.apply(command, writeOptions);
      const { principal, origin } = caller;
      if (principal === undefined || origin === undefined) return apply();
      // The value that resolves a conflict is user data.
      const { value: _, requestId: __, ...shown } = args;
      const entry = { event: "admin_command", action: ACTION, actor: principal.name } as const;
      const detail = stringifyJson(shown);
      return service.audit.record({ ...origin, ...entry, target: id, detail }, apply);
    };
    return { changed, commit };
  }

  #authorize({ principal, origin }: ConflictCaller, action: string): void {
    const describe = origin && (() => ({ ...origin, action }));
    if (principal) this.#deps.service.authenticator.authorize(principal, "admin", describe);
  }
}

const ACTION = "resolve conflict";

function tooManyConflicts(): ReplicationError {
  return new ReplicationError(
    "TOO_LARGE",
    `the open conflicts take more than ${LISTING_CHARS_MAX} characters`,
    { hint: "list them in pages, with nornicctl conflicts list or GET /admin/conflicts" },
  );
}
