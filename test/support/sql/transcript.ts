import type { DatabaseError } from "pg-protocol/dist/messages.js";
import type { AuthenticationPolicy } from "../../../pkg/database/service/index.ts";
import { type DecodedMessage, openAuthenticated, settle } from "./bare-connection.ts";
import type { SqlFixture } from "./sql-fixture.ts";

let lastProcessId = 100;

function describeMessage({ type, message }: DecodedMessage): string {
  if (type === "D") return `(${(message as unknown as { fields: unknown[] }).fields.join()})`;
  if (type === "E") return `E${(message as DatabaseError).code}`;
  return "CN".includes(type) ? type : "";
}

/**
 * Opens a client whose responses are read as a transcript: `(1,a)` for a row, `C` for a completed
 * statement, `N` for a warning, and `E` with the SQLSTATE for an error. A statement that is still
 * waiting has an empty transcript.
 */
export async function openClient(fixture: SqlFixture, { isLeader = true } = {}) {
  lastProcessId += 1;
  const processId = lastProcessId;
  const policy: AuthenticationPolicy = { kind: "none" };
  const peer = await openAuthenticated(fixture, {}, policy, { processId, isLeader });
  /** The responses since the last call. */
  const read = async (): Promise<string> => {
    await settle();
    return peer.received.splice(0).map(describeMessage).join("");
  };
  const run = async (...statements: readonly (string | Buffer)[]): Promise<string> => {
    await peer.send(...statements);
    return read();
  };
  return { ...peer, processId, read, run };
}

export type Client = Awaited<ReturnType<typeof openClient>>;
