import type { TlsOptions } from "./network.ts";

export interface HttpRequest {
  readonly method: "GET" | "POST";
  /** `http://…` or `https://…`. */
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | undefined;
  /** TLS options for `https` URLs. The server's certificate is verified against their CA. */
  readonly tls?: TlsOptions | undefined;
  /** Timeout for the whole response; for a streamed response, only for its headers. */
  readonly timeoutMs: number;
  /** Maximum size of the response in bytes; for a streamed response, of one line. */
  readonly responseBytesMax: number;
  /** Opens a connection for this request alone, with a full TLS handshake. */
  readonly isNewConnection?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface HttpResponse {
  readonly status: number;
  readonly text: string;
}

/** An HTTP client with keep-alive connections. */
export interface HttpClient {
  /** @throws Error if no complete response arrived; the request may still have been executed */
  send(request: HttpRequest): Promise<HttpResponse>;
  /**
   * Streams an unbounded response line by line.
   * @returns when the server ends the response
   * @throws Error like `send`, and if the stream breaks or the signal aborts
   */
  follow(request: HttpRequest, onLine: (line: string) => void): Promise<void>;
  /** Closes all connections, idle or in use. Idempotent. */
  close(): void;
}
