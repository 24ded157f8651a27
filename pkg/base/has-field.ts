/**
 * Recognizes a message by one of its fields. A worker's `parentPort` and a child's IPC channel also
 * carry the messages of `node --watch` and of preloaded modules, which can be any value.
 */
export function hasField(message: unknown, name: string): boolean {
  return typeof message === "object" && message !== null && name in message;
}
