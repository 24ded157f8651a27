import { deferred } from "../../base/index.js";
import { delay, type Random, type Timers } from "../../runtime/index.js";
import { BackupError } from "../errors.js";
import { rereadSecret } from "./reread-secret.js";
import type { S3Access } from "./s3-access.js";
import { s3Agent } from "./s3-agent.js";
import { hintFor, isCorrectable, isTransient, reasonOf, statusOf } from "./s3-errors.js";
import type * as Sdk from "./s3-sdk.js";

export interface S3Deps {
  readonly sdk: typeof Sdk;
  readonly timers: Timers;
  readonly random: Random;
  readonly onRetry?: ((text: string) => void) | undefined;
}

type Send<T> = (client: Sdk.S3Client, options: { abortSignal: AbortSignal }) => Promise<T>;

interface RequestOptions {
  /** Added to the timeout of each attempt. */
  readonly extraMs?: number;
  /** Overrides `failsFast`, for a request whose failure would waste a long upload. */
  readonly isPatient?: boolean;
}

const TIMEOUT_MS = 15_000;
const RETRY_TIMEOUT_MS = 300_000;
const FAST_RETRIES = 3;
const DELAY_MS_MIN = 100;
const DELAY_MS_MAX = 15_000;
const STOPPING = "the node is stopping";

function credentialsOf(accessKeyId: string, initial: string, { secretAccessKeyFile }: S3Access) {
  let secretAccessKey = initial;
  if (!secretAccessKeyFile) return { accessKeyId, secretAccessKey };
  return async () => {
    secretAccessKey = rereadSecret(secretAccessKeyFile) || secretAccessKey;
    // The SDK caches credentials until they expire.
    return { accessKeyId, secretAccessKey, expiration: new Date(0) };
  };
}

/** The client of an S3 service, with timeouts and retries. */
export class S3Connection {
  readonly #url: string;
  readonly #access: S3Access;
  readonly #deps: S3Deps;
  readonly #client: Sdk.S3Client;
  /** Attempts, and the delays between them. */
  readonly #inFlight = new Set<AbortController>();
  #isClosed = false;
  /** An endpoint that has never responded is more likely wrong than busy. */
  #hasResponded = false;

  constructor(url: string, access: S3Access, deps: S3Deps) {
    const { endpoint, region, accessKeyId, secretAccessKey, addressing } = access;
    this.#url = url;
    this.#access = access;
    this.#deps = deps;
    this.#client = new deps.sdk.S3Client({
      endpoint,
      region,
      ...(accessKeyId &&
        secretAccessKey && { credentials: credentialsOf(accessKeyId, secretAccessKey, access) }),
      ...((access.ca || access.proxy) && { requestHandler: { httpsAgent: s3Agent(access) } }),
      forcePathStyle: addressing !== "virtual",
      // The SDK's retries cover neither the body of a response nor its validation.
      maxAttempts: 1,
      // Many compatible services reject the newer checksums. Uploads carry Content-MD5.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      expectContinueHeader: false,
      // An AWS profile must not change the endpoint, or make the SDK query instance metadata.
      defaultsMode: "standard",
      useFipsEndpoint: false,
      useDualstackEndpoint: false,
    });
  }

  /**
   * Runs an idempotent request, and retries transient failures with exponential backoff and jitter.
   * @throws BackupError
   */
  async request<T>(send: Send<T>, options: RequestOptions = {}): Promise<T> {
    const { timers, random, onRetry } = this.#deps;
    const { retryTimeoutMs = RETRY_TIMEOUT_MS, failsFast } = this.#access;
    const { extraMs = 0, isPatient = !failsFast } = options;
    let isExpired = false;
    let cancel: (() => void) | undefined;
    try {
      for (let attempt = 0; ; attempt += 1) {
        try {
          return await this.#attempt(TIMEOUT_MS + extraMs, send);
        } catch (error) {
          this.#hasResponded ||= statusOf(error) !== undefined;
          const mayRetry = isTransient(error) || (attempt === 0 && isCorrectable(error));
          const isFast = !(isPatient && this.#hasResponded);
          if (!mayRetry || isExpired || this.#isClosed || (isFast && attempt >= FAST_RETRIES))
            throw this.#unavailable(error);
          onRetry?.(`retrying after ${reasonOf(error)}`);
        }
        cancel ??= timers.after(retryTimeoutMs, () => {
          isExpired = true;
        });
        const boundMs = Math.min(DELAY_MS_MIN * 3 ** attempt, DELAY_MS_MAX, retryTimeoutMs);
        const jitter = (random.bytes(1)[0] as number) / 512;
        await this.#pause(boundMs * (1 - jitter));
      }
    } finally {
      cancel?.();
    }
  }

  async #pause(delayMs: number): Promise<void> {
    const pause = new AbortController();
    this.#inFlight.add(pause);
    await delay(this.#deps.timers, delayMs, pause.signal).catch(() => {});
    this.#inFlight.delete(pause);
  }

  async #attempt<T>(timeoutMs: number, send: Send<T>): Promise<T> {
    if (this.#isClosed) throw new Error(STOPPING);
    const request = new AbortController();
    const { signal } = request;
    // Credential providers ignore the signal.
    const aborted = deferred<never>();
    signal.addEventListener("abort", () => aborted.reject(signal.reason));
    const cancel = this.#deps.timers.after(timeoutMs, () =>
      request.abort(new Error(`no response within ${Math.round(timeoutMs / 1_000)} s`)),
    );
    this.#inFlight.add(request);
    try {
      const result = await Promise.race([
        aborted.promise,
        send(this.#client, { abortSignal: signal }),
      ]);
      this.#hasResponded = true;
      return result;
    } finally {
      cancel();
      this.#inFlight.delete(request);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const request of this.#inFlight) request.abort(new Error(STOPPING));
    this.#client.destroy();
  }

  #unavailable(cause: unknown): BackupError {
    if (cause instanceof BackupError) return cause;
    const { endpoint, region } = this.#access;
    const message = `${this.#url} at ${endpoint}: ${reasonOf(cause)}`;
    return new BackupError("BACKUP_UNAVAILABLE", message, hintFor(cause, region), { cause });
  }
}
