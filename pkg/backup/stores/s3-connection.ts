import { delay, type Random, type Timers } from "../../runtime/index.ts";
import { BackupError } from "../errors.ts";
import type { S3Access } from "./s3-access.ts";
import { s3Agent } from "./s3-agent.ts";
import { type KeyPair, RotatingKey } from "./s3-credentials.ts";
import {
  hintFor,
  isClockSkewed,
  isTransient,
  reasonOf,
  refusesCredentials,
  statusOf,
} from "./s3-errors.ts";
import type * as Sdk from "./s3-sdk.ts";

export interface S3Deps {
  readonly sdk: typeof Sdk;
  readonly timers: Timers;
  readonly random: Random;
  readonly onRetry?: ((text: string) => void) | undefined;
}

/** `onProgress` restarts the timeout. */
type Send<T> = (
  client: Sdk.S3Client,
  options: { abortSignal: AbortSignal },
  onProgress: () => void,
) => Promise<T>;

interface RequestOptions {
  /** Added to the timeout of each attempt. */
  readonly extraMs?: number;
  /** Overrides `failsFast`, for a request whose failure would waste a long upload. */
  readonly isPatient?: boolean;
}

const TIMEOUT_MS = 15_000;
/** A stop has 6 s for its last upload, and a successor presumes silence after 10 s. */
const FIRST_TIMEOUT_MS = 3_000;
const RETRY_TIMEOUT_MS = 300_000;
const FAST_RETRIES = 3;
const DELAY_MS_MIN = 100;
const DELAY_MS_MAX = 15_000;
const STOPPING = "the node is stopping";

/** The client of an S3 service, with timeouts and retries. */
export class S3Connection {
  readonly #url: string;
  readonly #access: S3Access;
  readonly #deps: S3Deps;
  readonly #settings: Sdk.S3ClientConfig & { readonly ignoreCache: boolean };
  #client: Sdk.S3Client;
  readonly #key: RotatingKey | undefined;
  /** The pair with which `#client` signs. */
  #pair: KeyPair | undefined;
  /** Attempts, and the delays between them. */
  readonly #inFlight = new Set<AbortController>();
  #isClosed = false;
  /** An endpoint that has never responded is more likely wrong than busy. */
  #hasResponded = false;
  /** Whether the last attempt that ended has outlasted `FIRST_TIMEOUT_MS`. */
  #isSlow = false;

  constructor(url: string, access: S3Access, deps: S3Deps) {
    const { endpoint, region, accessKeyId, secretAccessKey, addressing } = access;
    this.#url = url;
    this.#access = access;
    this.#deps = deps;
    if (accessKeyId && secretAccessKey) this.#pair = { accessKeyId, secretAccessKey, version: 0 };
    this.#key = this.#pair && new RotatingKey(this.#pair, access);
    this.#settings = {
      endpoint,
      region,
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
      // By default, the SDK reads the shared credentials and configuration files once per process.
      ignoreCache: true,
    };
    this.#client = this.#newClient({});
  }

  /**
   * Runs an idempotent request, and retries transient failures with exponential backoff and jitter.
   * If `send` resolves, its key counts as accepted (BK-26), so `send` must not catch a refusal.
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
        const isHurried = attempt === 0 && !isPatient && this.#hasResponded && !this.#isSlow;
        try {
          return await this.#withEitherKey(
            (isHurried ? FIRST_TIMEOUT_MS : TIMEOUT_MS) + extraMs,
            send,
          );
        } catch (error) {
          this.#hasResponded ||= statusOf(error) !== undefined;
          const mayRetry = isTransient(error) || (attempt === 0 && isClockSkewed(error));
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

  async #withEitherKey<T>(timeoutMs: number, send: Send<T>): Promise<T> {
    const key = this.#key;
    if (key === undefined) return this.#withCredentialChain(timeoutMs, send);
    const refused: KeyPair[] = [];
    for (let pair = key.reload(); ;) {
      // A client has one pair. The SDK signs asynchronously, so a pair that could change meanwhile
      // would be credited with the response to another.
      if (pair !== this.#pair) {
        this.#pair = pair;
        this.#replaceClient();
      }
      try {
        const result = await this.#attempt(timeoutMs, send);
        key.onAccepted(pair);
        return result;
      } catch (error) {
        refused.push(pair);
        const next = refusesCredentials(error) ? key.onRefused(refused) : undefined;
        if (next === undefined) throw error;
        pair = next;
      }
    }
  }

  /**
   * Repeats a refused attempt once, with a new client that resolves the AWS credential chain again.
   * A client keeps credentials until their stated expiry, and those from a file state none.
   */
  async #withCredentialChain<T>(timeoutMs: number, send: Send<T>): Promise<T> {
    const client = this.#client;
    try {
      return await this.#attempt(timeoutMs, send);
    } catch (error) {
      if (!refusesCredentials(error)) throw error;
    }
    if (client === this.#client) this.#replaceClient();
    return this.#attempt(timeoutMs, send);
  }

  /** Creates a client that shares the connections of the last one, so other requests continue. */
  #replaceClient(): void {
    const { requestHandler, systemClockOffset } = this.#client.config;
    this.#client = this.#newClient({ requestHandler, systemClockOffset });
  }

  #newClient(inherited: Sdk.S3ClientConfig): Sdk.S3Client {
    const credentials = this.#pair && { credentials: { ...this.#pair } };
    return new this.#deps.sdk.S3Client({ ...this.#settings, ...inherited, ...credentials });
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
    const aborted = Promise.withResolvers<never>();
    signal.addEventListener("abort", () => aborted.reject(signal.reason));
    const { timers } = this.#deps;
    let isSlow = false;
    const cancelSlow = timers.after(FIRST_TIMEOUT_MS, () => {
      isSlow = true;
    });
    const expire = (): void =>
      request.abort(new Error(`no response within ${Math.round(timeoutMs / 1_000)} s`));
    let cancel = timers.after(timeoutMs, expire);
    const onProgress = (): void => {
      cancel();
      if (!signal.aborted) cancel = timers.after(timeoutMs, expire);
    };
    this.#inFlight.add(request);
    try {
      const result = await Promise.race([
        aborted.promise,
        send(this.#client, { abortSignal: signal }, onProgress),
      ]);
      this.#hasResponded = true;
      return result;
    } finally {
      cancel();
      cancelSlow();
      this.#isSlow = isSlow;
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
