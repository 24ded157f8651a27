import { hash } from "node:crypto";
import type { UncommittedRow } from "../../../storage/index.ts";
import { NOTIFICATION_KEYSPACE } from "../../../storage/tables/row-store.ts";
import { SqlError } from "../../sql/index.ts";

const CHANNEL_BYTES_MAX = 63;
const PAYLOAD_BYTES_MAX = 7_999;

/** One statement's notifications, as rows that are committed with its transaction. */
export class Notices {
  /** By channel and payload: equal ones are sent once. */
  readonly #rows = new Map<string, UncommittedRow>();

  get rows(): readonly UncommittedRow[] {
    return [...this.#rows.values()];
  }

  /** @throws SqlError `22023` as PostgreSQL does */
  add(channel: string, payload: string, processId: number): void {
    if (channel === "") throw new SqlError("22023", "channel name cannot be empty");
    if (Buffer.byteLength(channel) > CHANNEL_BYTES_MAX)
      throw new SqlError("22023", "channel name too long");
    if (Buffer.byteLength(payload) > PAYLOAD_BYTES_MAX)
      throw new SqlError("22023", "payload string too long");
    const key = hash("sha256", `${channel}\0${payload}`);
    const data = JSON.stringify([channel, payload, processId]);
    this.#rows.set(key, { space: NOTIFICATION_KEYSPACE, key, data, version: 0 });
  }
}
