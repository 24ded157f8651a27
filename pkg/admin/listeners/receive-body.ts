import type { IncomingMessage } from "node:http";
import { ByteCollector } from "../../base/byte-collector.ts";
import { ReplicationError } from "../../replication/errors.ts";

/**
 * Reads the body of a request, and calls either `onBody` or `onError` once. The rest of a refused
 * body is discarded, because many clients read no response until they have sent it.
 * @param admit - receives the size so far before each chunk is kept, and throws to refuse the body
 */
export function receiveBody(
  request: IncomingMessage,
  admit: (bytes: number) => void,
  onBody: (body: Buffer) => void,
  onError: (error: Error) => void,
): void {
  const chunks = new ByteCollector();
  const stop = (): void => void request.off("data", onData).off("end", onEnd).off("close", onClose);
  const fail = (error: Error): void => {
    stop();
    onError(error);
  };
  const onData = (chunk: Buffer): void => {
    try {
      admit(chunks.size + chunk.length);
      chunks.push(chunk);
    } catch (error) {
      fail(error as Error);
    }
  };
  const onEnd = (): void => {
    stop();
    onBody(chunks.take());
  };
  const onClose = (): void =>
    fail(new ReplicationError("INVALID", "the connection closed before the end of the request"));
  if (request.destroyed) onClose();
  else request.on("data", onData).on("end", onEnd).on("close", onClose).resume();
}
