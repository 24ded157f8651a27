import { createHash } from "node:crypto";
import { type AWSHeaders, S3mini, S3ServiceError, type UploadPart } from "s3mini";
import { delay, type Timers } from "../../runtime/index.js";
import { BackupError, messageOf, missingObject } from "../errors.js";
import { parseName } from "../names.js";
import type { ObjectStore, StoredObject } from "../object-store.js";

export interface S3Access {
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** The size of upload parts and of download ranges. S3 requires parts of at least 5 MiB. */
const PART_BYTES = 8 * 1024 * 1024;
/** S3 allows 10,000 parts. The margin is for a body that exceeds its size hint. */
const PARTS_MAX = 9_000;
const PAGE_OBJECTS = 1_000;
const RETRY_DELAYS_MS = [100, 400, 1_600];
const TIMEOUT_MS = 15_000;
/** A transfer gets additional time for its size at this rate. */
const BYTES_PER_MS_MIN = 100;

const statusOf = (error: unknown): number | undefined =>
  error instanceof S3ServiceError ? error.status : undefined;

/** Network errors, throttling and server errors. */
function isTransient(error: unknown): boolean {
  const status = statusOf(error);
  if (status === undefined) return !(error instanceof BackupError);
  const { code } = error as S3ServiceError;
  return status >= 500 || status === 408 || status === 429 || code === "RequestTimeout";
}

/** Lets the server reject a body that was damaged in transit. */
const checksumOf = (bytes: Uint8Array): AWSHeaders =>
  ({ "content-md5": createHash("md5").update(bytes).digest("base64") }) as AWSHeaders;

/** A backup below a prefix of an S3-compatible bucket, addressed in path style. */
export class S3Store implements ObjectStore {
  readonly url: string;
  readonly #access: S3Access;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #timers: Timers;
  readonly #closed = new AbortController();
  readonly #inFlight = new Set<AbortController>();

  constructor(url: string, access: S3Access, timers: Timers) {
    const [bucket = "", ...path] = url.slice("s3://".length).split("/").filter(Boolean);
    this.url = url;
    this.#access = access;
    this.#bucket = bucket;
    this.#prefix = path.map((part) => `${part}/`).join("");
    this.#timers = timers;
  }

  async list(): Promise<StoredObject[]> {
    const objects: StoredObject[] = [];
    let token: string | undefined;
    do {
      const page = await this.#request(0, async (s3) => {
        const found = await s3.listObjectsPaged("/", this.#prefix, PAGE_OBJECTS, token);
        if (found) return found;
        const hint = "create the bucket, or correct the URL";
        const message = `${this.url}: the bucket ${this.#bucket} does not exist`;
        throw new BackupError("BACKUP_UNAVAILABLE", message, hint);
      });
      for (const { Key, Size } of page.objects ?? [])
        objects.push({ name: Key.slice(this.#prefix.length), sizeBytes: Size });
      token = page.nextContinuationToken;
    } while (token !== undefined);
    return objects;
  }

  async put(name: string, body: AsyncIterable<Uint8Array>, sizeHint = 0): Promise<void> {
    const key = this.#prefix + name;
    const partBytes = Math.max(PART_BYTES, Math.ceil(sizeHint / PARTS_MAX));
    const parts: UploadPart[] = [];
    let uploadId: string | undefined;
    try {
      for await (const part of inParts(body, partBytes)) {
        const checksum = checksumOf(part);
        if (uploadId === undefined && part.length < partBytes) {
          await this.#request(part.length, async (s3) =>
            (await s3.putObject(key, part, undefined, undefined, checksum)).arrayBuffer(),
          );
          return;
        }
        uploadId ??= await this.#request(0, (s3) => s3.getMultipartUploadId(key));
        const [id, number] = [uploadId, parts.length + 1];
        const upload = (s3: S3mini) =>
          s3.uploadPart(key, id, part, number, {}, undefined, checksum);
        parts.push(await this.#request(part.length, upload));
      }
      if (uploadId !== undefined) await this.#complete(key, uploadId, parts);
    } catch (error) {
      if (uploadId !== undefined) await this.#abort(key, uploadId).catch(() => {});
      throw error;
    }
  }

  #complete(key: string, uploadId: string, parts: UploadPart[]): Promise<void> {
    return this.#request(PART_BYTES, async (s3) => {
      const result = await s3.completeMultipartUpload(key, uploadId, parts).catch(async (error) => {
        // An earlier attempt may have succeeded without its response arriving.
        if (statusOf(error) === 404 && (await s3.objectExists(key))) return { etag: "known" };
        throw error;
      });
      // S3 reports some failures of this request in the body of a 200 response.
      if (!result.etag) throw new Error(`the upload was not completed: ${JSON.stringify(result)}`);
    });
  }

  async #abort(key: string, uploadId: string): Promise<void> {
    await this.#request(0, (s3) => s3.abortMultipartUpload(key, uploadId));
  }

  /** Downloads by range, so that a failure repeats only one range. */
  async *get(name: string): AsyncIterable<Uint8Array> {
    for (let [at, size] = [0, 1]; at < size; ) {
      const range = await this.#request(PART_BYTES, async (s3) => {
        try {
          const response = await s3.getObjectRaw(this.#prefix + name, false, at, at + PART_BYTES);
          const total = response.headers.get("content-range")?.split("/")[1];
          return { bytes: new Uint8Array(await response.arrayBuffer()), size: Number(total ?? 0) };
        } catch (error) {
          if (statusOf(error) === 416) return { bytes: new Uint8Array(), size: 0 };
          throw statusOf(error) === 404 ? missingObject(name) : error;
        }
      });
      if (range.bytes.length === 0) return;
      yield range.bytes;
      at += range.bytes.length;
      size = range.size;
    }
  }

  async delete(name: string): Promise<void> {
    await this.#request(0, (s3) =>
      s3.deleteObject(this.#prefix + name).catch((error: unknown) => {
        if (statusOf(error) !== 404) throw error;
      }),
    );
  }

  /** Aborts one page of old multipart uploads. Not every service or policy allows listing them. */
  async removeIncomplete(beforeMs: number): Promise<void> {
    const list = (s3: S3mini) =>
      s3.listMultipartUploads("/", "", "GET", { prefix: this.#prefix }).catch((error: unknown) => {
        if (isTransient(error) && statusOf(error) !== 501) throw error;
      });
    const { Upload = [] } = Object(Object(await this.#request(0, list)).ListMultipartUploadsResult);
    for (const { Key, UploadId } of [Upload].flat()) {
      // The name's time is used, because some services do not report when an upload began.
      const own = Key.startsWith(this.#prefix) && parseName(Key.slice(this.#prefix.length));
      if (own && own.timeMs < beforeMs) await this.#abort(Key, UploadId);
    }
  }

  close(): void {
    const reason = new Error("the node is stopping");
    for (const request of [this.#closed, ...this.#inFlight]) request.abort(reason);
  }

  /** Runs an idempotent request with a timeout, and retries transient failures. */
  async #request<T>(bytes: number, send: (s3: S3mini) => Promise<T>): Promise<T> {
    const { signal } = this.#closed;
    for (let attempt = 0; ; attempt += 1) {
      try {
        signal.throwIfAborted();
        return await this.#attempt(TIMEOUT_MS + Math.round(bytes / BYTES_PER_MS_MIN), send);
      } catch (error) {
        const delayMs = RETRY_DELAYS_MS[attempt];
        if (delayMs === undefined || signal.aborted || !isTransient(error))
          throw error instanceof BackupError ? error : this.#unavailable(error);
        await delay(this.#timers, delayMs, signal).catch(() => {});
      }
    }
  }

  async #attempt<T>(timeoutMs: number, send: (s3: S3mini) => Promise<T>): Promise<T> {
    const request = new AbortController();
    const cancel = this.#timers.after(timeoutMs, () =>
      request.abort(new Error(`no response within ${Math.round(timeoutMs / 1_000)} s`)),
    );
    this.#inFlight.add(request);
    const s3 = new S3mini({
      ...this.#access,
      endpoint: `${this.#access.endpoint.replace(/\/+$/, "")}/${this.#bucket}`,
      // Redirects are not followed: only the configured endpoint receives data and signatures.
      fetch: (input, init) => fetch(input, { ...init, redirect: "manual", signal: request.signal }),
    });
    try {
      return await send(s3);
    } finally {
      cancel();
      this.#inFlight.delete(request);
    }
  }

  #unavailable(cause: unknown): BackupError {
    const status = statusOf(cause);
    let root = cause;
    while (root instanceof Error && root.cause instanceof Error) root = root.cause;
    const reason =
      status === undefined
        ? messageOf(root) || messageOf(cause)
        : `status ${status}, ${(cause as S3ServiceError).code}`;
    const hint =
      status === 401 || status === 403
        ? "check NORNICDB_BACKUP_S3_ACCESS_KEY_ID, the secret access key and the bucket's policy"
        : "check NORNICDB_BACKUP_S3_ENDPOINT and NORNICDB_BACKUP_S3_REGION, and that the service is running";
    const message = `${this.url} at ${this.#access.endpoint}: ${reason}`;
    return new BackupError("BACKUP_UNAVAILABLE", message, hint, { cause });
  }
}

/** Regroups a stream into parts of exactly `partBytes`, and a shorter last one. */
async function* inParts(body: AsyncIterable<Uint8Array>, partBytes: number): AsyncIterable<Buffer> {
  let pending: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of body) {
    pending.push(piece);
    for (bytes += piece.length; bytes >= partBytes; bytes -= partBytes) {
      const all = Buffer.concat(pending);
      yield all.subarray(0, partBytes);
      pending = [all.subarray(partBytes)];
    }
  }
  if (bytes > 0) yield Buffer.concat(pending);
}
