import { MessageType } from "../../replication/ports/index.ts";

export { MessageType };

export const NORNICDB_TYPE_MAX = 18;
export const TYPE_MAX = 255;

const NAMES = new Map<number, string>(
  Object.entries(MessageType).map(([name, code]) => [code, name]),
);

/** For error messages: `appendEntries`, or `type 77` for an unknown code. */
export function messageName(type: number): string {
  return NAMES.get(type) ?? `type ${type}`;
}

/** Handshake, ping and history messages, which never reach a handler. */
export function isTransportType(type: number): boolean {
  return (type >= MessageType.hello && type <= MessageType.pong) || type === MessageType.history;
}
