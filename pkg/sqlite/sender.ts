import { ReplicationError } from "../replication/errors.js";
import type { Replicator } from "../replication/index.js";
import { KEY_REUSED } from "../state-machine/idempotency-cache.js";
import type { CommandOptions } from "../state-machine/replicated-state-machine.js";
import { type CommandBody, commandChecksum, encodeCommand, SQLITE_COMMAND } from "./command.js";
import { fromRejection } from "./errors.js";
import type { WriteReceipt } from "./types.js";
import { parse } from "./values.js";

/** Replicates commands and decodes their results. */
export class Sender {
  readonly #replicator: Replicator;
  readonly #header: Buffer;

  constructor(replicator: Replicator, header: Buffer) {
    this.#replicator = replicator;
    this.#header = header;
  }

  encode(body: CommandBody, chunk?: Uint8Array): Buffer {
    return encodeCommand(this.#header, body, chunk);
  }

  async send<T>(
    data: Buffer,
    options: CommandOptions = {},
  ): Promise<WriteReceipt & { readonly result: T }> {
    try {
      const receipt = await this.#replicator.apply({ type: SQLITE_COMMAND, data }, options);
      const { index, term, durability, replayed } = receipt;
      const [checksum, result] = parse(receipt.result as string) as [number, T];
      if (replayed && checksum !== commandChecksum(data)) throw fromRejection(KEY_REUSED);
      return { index, term, durability, replayed, result };
    } catch (error) {
      throw error instanceof ReplicationError ? fromRejection(error) : error;
    }
  }
}
