import { createHash } from "node:crypto";
import { COMMAND_DATA_BYTES_MAX } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Replicator } from "../../replication/index.ts";
import type { WriteRouting } from "../../replication/write-routing.ts";
import { KEY_REUSED } from "../../state-machine/idempotency-cache.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import type { WriteReceipt } from "../api/types.ts";
import { fromRejection } from "../errors.ts";
import { ownTimeZone } from "../file/time-zone.ts";
import {
  type CommandBody,
  encodeCommand,
  hasChecksum,
  SQLITE_COMMAND,
  setCallerZone,
} from "../format/command.ts";
import { DISPLACED } from "../format/execution.ts";
import type { WriteClaim } from "../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { parse } from "../values.ts";

function routingOf({ transaction, keepalive }: WriteClaim): WriteRouting {
  return {
    ordering: transaction === undefined ? "session" : "write lock",
    isDefaultTimeout: keepalive !== undefined,
  };
}

/** Replicates commands and decodes their results. */
export class Sender {
  /** Precedes each write of a connection. If it rejects, the write is not sent. */
  beforeCommit: (() => Promise<void> | undefined) | undefined;
  readonly #replicator: Replicator;
  readonly #header: Buffer;
  /** Counts the writes without a claim. Those with one come from connections, one at a time. */
  #pipelined = 0;
  readonly #idPrefix: string;
  #ids = 0;

  constructor(replicator: Replicator, header: Buffer) {
    this.#replicator = replicator;
    this.#header = header;
    this.#idPrefix = createHash("sha256").update(header).digest("base64").slice(0, 12);
  }

  /** An id for keepalives that no other write in the cluster has. */
  nextId(): string {
    this.#ids += 1;
    return `${this.#idPrefix}${this.#ids}`;
  }

  encode(body: CommandBody, chunk?: Uint8Array, zone = ownTimeZone()): Buffer {
    const data = encodeCommand(this.#header, body, chunk, true);
    setCallerZone(data, zone);
    if (data.length <= COMMAND_DATA_BYTES_MAX) return data;
    throw new ReplicationError(
      "TOO_LARGE",
      `the write has ${data.length} bytes and was not applied; the limit is ${COMMAND_DATA_BYTES_MAX / 2 ** 20} MiB: split the write`,
    );
  }

  async send<T>(
    data: Buffer,
    given: CommandOptions = {},
    claim?: WriteClaim,
  ): Promise<WriteReceipt & { readonly result: T }> {
    // The gate takes a claimed timeout for the time that a statement may run without its caller.
    const timeoutMs = claim?.keepalive === undefined ? given.timeoutMs : undefined;
    if (claim === undefined) this.#pipelined += 1;
    const number = this.#pipelined;
    const routing = claim === undefined ? given.routing : routingOf(claim);
    const options =
      timeoutMs || claim
        ? { ...given, routing, claim: { ...claim, ...(timeoutMs ? { timeoutMs } : {}) } }
        : given;
    for (let retries = 0; ; retries += 1) {
      try {
        const receipt = await this.#replicator.apply({ type: SQLITE_COMMAND, data }, options);
        const { index, term, durability, replayed } = receipt;
        const [checksum, result] = parse(receipt.result as string) as [number, T];
        if (replayed && !hasChecksum(data, checksum)) throw fromRejection(KEY_REUSED);
        return { index, term, durability, replayed, result };
      } catch (error) {
        if (!(error instanceof ReplicationError)) throw error;
        const isDisplaced = error.message === DISPLACED.message && !given.signal?.aborted;
        // A retry would take effect after the later call, and could overwrite its value.
        const isOvertaken = claim === undefined && number !== this.#pipelined;
        if (!isDisplaced || isOvertaken || retries === SQLITE_LIMITS.displacedRetriesMax)
          throw fromRejection(error);
      }
    }
  }
}
