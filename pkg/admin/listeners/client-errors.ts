/** Responds to errors from Node's HTTP parser: bad syntax, oversized headers and timeouts. */

import { type ServerResponse, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { ReplicationError } from "../../replication/errors.ts";
import { HttpError, toProblem } from "../http/problem.ts";
import { invalid } from "../invalid-field.ts";

/** The error code for a plaintext HTTP request on a TLS port. */
export const NOT_ENCRYPTED = "ERR_SSL_HTTP_REQUEST";

/** Encodes an error as JSON, for a protocol that does not use problem documents. */
export type EncodeError = (error: ReplicationError) => string;

/** Node's HTTP server attaches the response that is due to its socket. */
type HttpSocket = Socket & { readonly _httpMessage?: ServerResponse | null };

export function handleClientError(
  { code }: NodeJS.ErrnoException,
  socket: HttpSocket,
  encode: EncodeError | undefined,
): void {
  const { bytesRead, _httpMessage: pending } = socket;
  const isTimeout = code === "ERR_HTTP_REQUEST_TIMEOUT";
  // A client would take the error for the response to its earlier request, or to its first one.
  if (code === "ECONNRESET" || !socket.writable) socket.destroy();
  else if (pending?.req.complete) pending.shouldKeepAlive = false;
  else if (!isTimeout || bytesRead > 0) socket.end(responseTo(toClientError(code), encode));
  // After a timeout the parser still works, and would execute the rest of the request.
  if (isTimeout) socket.destroy();
}

function responseTo(error: ReplicationError, encode: EncodeError | undefined): string {
  const problem = toProblem(error, () => undefined);
  const body = encode?.(error) ?? JSON.stringify(problem);
  return [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    "connection: close",
    `content-type: application/${encode ? "json" : "problem+json"}`,
    `content-length: ${Buffer.byteLength(body)}`,
    "",
    body,
  ].join("\r\n");
}

function toClientError(code: string | undefined): ReplicationError {
  switch (code) {
    case "HPE_HEADER_OVERFLOW":
      return new HttpError(431, "TOO_LARGE", "the headers are too large");
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return new HttpError(408, "INVALID", "the request did not arrive in time");
    case NOT_ENCRYPTED:
      return new ReplicationError("INVALID", "this port requires TLS", {
        hint: "use an https:// URL",
      });
    case "HPE_INVALID_URL":
      return invalid(
        "path",
        "contains characters that are not allowed in a URL",
        "percent-encode the path and the query as UTF-8",
      );
    default:
      return new ReplicationError("INVALID", "the request is not valid HTTP");
  }
}
