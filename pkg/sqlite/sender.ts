import { parseRequestId } from "../base/index.js";
import { ReplicationError } from "../replication/errors.js";
import type { Replicator } from "../replication/index.js";
import { KEY_REUSED } from "../state-machine/idempotency-cache.js";
import type { OwnWrites } from "../state-machine/own-writes.js";
import type { CommandOptions } from "../state-machine/replicated-state-machine.js";
import { type CommandBody, commandChecksum, encodeCommand, SQLITE_COMMAND } from "./command.js";
import { fromRejection, invalid } from "./errors.js";
import type { WriteReceipt } from "./types.js";
import { parse } from "./values.js";

/** Replicates commands and decodes their results. */
export class Sender {
  readonly #replicator: Replicator;
  readonly #ownWrites: OwnWrites;
  readonly #header: Buffer;

  constructor(replicator: Replicator, ownWrites: OwnWrites, header: Buffer) {
    this.#replicator = replicator;
    this.#ownWrites = ownWrites;
    this.#header = header;
  }

  encode(body: CommandBody, chunk?: Uint8Array): Buffer {
    return encodeCommand(this.#header, body, chunk);
  }

  async send<T>(
    data: Buffer,
    options: CommandOptions = {},
  ): Promise<WriteReceipt & { readonly result: T }> {
    const given = options.requestId;
    const requestId = typeof given === "string" ? parseRequestId(given) : undefined;
    if (given !== requestId) throw invalid("requestId must be 1 to 128 printable ASCII characters");
    try {
      const receipt = await this.#replicator.apply(
        { type: SQLITE_COMMAND, data, requestId },
        options,
      );
      this.#ownWrites.record(receipt);
      const { index, term, durability, replayed } = receipt;
      const [checksum, result] = parse(receipt.result as string) as [number, T];
      if (replayed && checksum !== commandChecksum(data)) throw fromRejection(KEY_REUSED);
      return { index, term, durability, replayed, result };
    } catch (error) {
      throw error instanceof ReplicationError ? fromRejection(error) : error;
    }
  }
}
