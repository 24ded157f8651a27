import type { Problem } from "./types.ts";

export class ApiError extends Error {
  readonly problem: Problem;

  constructor(problem: Problem) {
    super(problem.detail);
    this.problem = problem;
  }
}

export function problemOf(error: unknown): Problem {
  if (error instanceof ApiError) return error.problem;
  const detail = error instanceof Error ? error.message : String(error);
  return { code: "INTERNAL", title: "The console failed", detail, outcome: "unknown" };
}

/** @param mayWrite - whether the request may have changed something before it was cut off */
export function unreachable(mayWrite: boolean): ApiError {
  return new ApiError({
    code: "UNREACHABLE",
    title: "The node does not respond",
    detail: "The connection failed or timed out.",
    outcome: mayWrite ? "unknown" : "not_applied",
  });
}

export const needsNewPassword = ({ code, field }: Problem): boolean =>
  code === "FORBIDDEN" && field === "password";

/** An action that the console itself refuses. */
export function rejection(title: string, detail: string, hint: string): ApiError {
  return new ApiError({ code: "USAGE", title, detail, hint, outcome: "not_applied" });
}

/** The Query API reports a statement's error in Neo4j's form instead of a problem document. */
function statementProblem(status: number, body: unknown): Problem | undefined {
  const { code, message } = Object(Object(body).errors?.[0]) as Record<string, string | undefined>;
  if (code === undefined || message === undefined) return undefined;
  const outcome = "not_applied";
  if (status === 404) {
    const detail = "It was idle for too long, was terminated, or its node restarted.";
    return { code: "NOT_FOUND", title: "The transaction has ended", detail, outcome };
  }
  const [, offset] = /\(offset: (\d+)\)/.exec(message) ?? [];
  const position = offset === undefined ? {} : { position: { offset: Number(offset) } };
  return { code: "INVALID", title: "Invalid", detail: message, hint: code, outcome, ...position };
}

export function basicAuthorization(user: string, password: string): string {
  // `btoa` takes one character per byte, and the server decodes UTF-8.
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  return `Basic ${btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""))}`;
}

/** For the requests that a node serves at once. */
export const RESPONSE_TIMEOUT_MS = 10_000;

/** The HTTP API of the node that served the page. Paths are relative, so a proxy may add a prefix. */
export class Api {
  readonly #authorization: string | undefined;
  readonly #onUnauthenticated: (problem: Problem) => void;

  constructor(authorization?: string, onUnauthenticated: (problem: Problem) => void = () => {}) {
    this.#authorization = authorization;
    this.#onUnauthenticated = onUnauthenticated;
  }

  async get<T>(path: string): Promise<T> {
    const response = await this.send(path, { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) });
    return response.json().catch(() => Promise.reject(unreachable(false)));
  }

  async post<T>(path: string, body: object = {}): Promise<T> {
    const response = await this.send(path, { method: "POST", body: JSON.stringify(body) });
    return response.json().catch(() => Promise.reject(unreachable(true)));
  }

  /** @throws ApiError unless the status is 2xx */
  async send(path: string, init: RequestInit): Promise<Response> {
    const mayWrite = init.method === "POST";
    const headers = new Headers(init.headers);
    if (this.#authorization !== undefined) headers.set("authorization", this.#authorization);
    if (mayWrite && !headers.has("content-type")) headers.set("content-type", "application/json");
    // Without "omit", the browser answers a 401 with its own password dialog.
    const response = await fetch(path, {
      ...init,
      headers,
      credentials: "omit",
      cache: "no-store",
    }).catch(() => Promise.reject(unreachable(mayWrite)));
    if (response.ok) return response;
    const body = await response.json().catch(() => undefined);
    const problem: Problem | undefined = body?.code
      ? body
      : statementProblem(response.status, body);
    // A proxy in front of a stopped node responds with its own error page.
    if (problem === undefined) throw unreachable(mayWrite);
    if (problem.code === "UNAUTHENTICATED" || needsNewPassword(problem))
      this.#onUnauthenticated(problem);
    throw new ApiError(problem);
  }
}
