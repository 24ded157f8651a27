import { createHash } from "node:crypto";
import { missingObject } from "../errors.ts";
import { parseName } from "../names.ts";
import { isInRange, type NameRange, type ObjectStore, type StoredObject } from "../object-store.ts";
import type { S3Access } from "./s3-access.ts";
import { S3Connection, type S3Deps } from "./s3-connection.ts";
import { codeOf, InvalidResponse, isTransient, statusOf } from "./s3-errors.ts";
import { REHEARSAL_NAME, S3Rehearsal } from "./s3-rehearsal.ts";

/** The size of upload parts and of download ranges. S3 requires parts of at least 5 MiB. */
const PART_BYTES = 8 * 1024 * 1024;
/** S3 allows 10,000 parts. The margin is for a body that exceeds its size hint. */
const PARTS_MAX = 9_000;
const PAGE_OBJECTS = 1_000;
/** An upload gets additional time for its size at this rate. */
const BYTES_PER_MS_MIN = 100;
/** S3 may take several minutes to assemble the parts of an upload. */
const COMPLETION_MS = 1_800_000;

interface Upload {
  readonly Bucket: string;
  readonly Key: string;
  readonly UploadId: string;
}

interface Part {
  readonly PartNumber: number;
  readonly ETag: string;
}

/** The checksum lets the server reject a body that was corrupted in transit. */
const contentOf = (bytes: Uint8Array) => ({
  Body: bytes,
  ContentMD5: createHash("md5").update(bytes).digest("base64"),
});

/** The SDK parses any well-formed or empty body, and leaves the fields that it lacks undefined. */
function required<T>(value: T | undefined, field: string): T {
  if (value === undefined || value === "") throw new InvalidResponse(`${field} is missing`);
  return value;
}

/** A backup below a prefix of an S3-compatible bucket. */
export class S3Store implements ObjectStore {
  readonly url: string;
  readonly concurrency = 8;
  readonly #access: S3Access;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #sdk: S3Deps["sdk"];
  readonly #connection: S3Connection;
  readonly #rehearsal: S3Rehearsal;

  constructor(url: string, access: S3Access, deps: S3Deps) {
    const [bucket = "", ...path] = url.slice("s3://".length).split("/").filter(Boolean);
    this.url = url;
    this.#access = access;
    this.#bucket = bucket;
    this.#prefix = path.map((part) => `${part}/`).join("");
    this.#sdk = deps.sdk;
    this.#connection = new S3Connection(url, access, deps);
    this.#rehearsal = new S3Rehearsal(url, access, deps, this.#newObject(REHEARSAL_NAME));
  }

  #address(name: string): Omit<Upload, "UploadId"> {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  async list(range: NameRange = {}): Promise<StoredObject[]> {
    const objects: StoredObject[] = [];
    let token: string | undefined;
    do {
      const page = await this.#listPage(range, token);
      objects.push(...page.objects.filter(({ name }) => isInRange(name, range)));
      token = page.next;
    } while (token !== undefined && !(range.firstOnly && objects.length > 0));
    return objects;
  }

  /** BK-13: a page counts only if it states whether another follows. */
  #listPage(
    { prefix = "", after, firstOnly }: NameRange,
    token: string | undefined,
  ): Promise<{ objects: StoredObject[]; next: string | undefined }> {
    const input = {
      Bucket: this.#bucket,
      Prefix: this.#prefix + prefix,
      MaxKeys: firstOnly ? 1 : PAGE_OBJECTS,
      ContinuationToken: token,
      StartAfter: token === undefined && after !== undefined ? this.#prefix + after : undefined,
    };
    return this.#connection.request(async (s3, options) => {
      const page = await s3.send(new this.#sdk.ListObjectsV2Command(input), options);
      const { Contents = [], KeyCount = 0, NextContinuationToken } = page;
      const isTruncated = required(page.IsTruncated, "IsTruncated");
      const next = isTruncated ? required(NextContinuationToken, "the next page") : undefined;
      if (isTruncated && next === token) throw new InvalidResponse("the listing does not advance");
      if (Contents.length < KeyCount)
        throw new InvalidResponse(`a page has ${Contents.length} of ${KeyCount} objects`);
      const objects = Contents.map(({ Key, Size }) => ({
        name: required(Key, "Key").slice(this.#prefix.length),
        sizeBytes: required(Size, "Size"),
      }));
      return { objects, next };
    });
  }

  async put(name: string, body: AsyncIterable<Uint8Array>, sizeHint = 0): Promise<void> {
    const partBytes = Math.max(PART_BYTES, Math.ceil(sizeHint / PARTS_MAX));
    const parts: Part[] = [];
    let upload: Upload | undefined;
    try {
      for await (const part of inParts(body, partBytes)) {
        if (upload === undefined && part.length < partBytes)
          return await this.#putWhole(name, part);
        upload ??= await this.#beginUpload(name);
        parts.push(await this.#putPart(upload, parts.length + 1, part));
      }
      if (upload !== undefined) await this.#complete(upload, parts);
    } catch (error) {
      if (upload !== undefined) await this.#abort(upload).catch(() => {});
      throw error;
    }
  }

  #newObject(name: string) {
    return {
      ...this.#address(name),
      ServerSideEncryption: this.#access.serverSideEncryption ?? undefined,
      SSEKMSKeyId: this.#access.kmsKeyId ?? undefined,
    };
  }

  async #putWhole(name: string, bytes: Uint8Array): Promise<void> {
    const input = { ...this.#newObject(name), ...contentOf(bytes) };
    await this.#connection.request(
      async (s3, options) =>
        required((await s3.send(new this.#sdk.PutObjectCommand(input), options)).ETag, "ETag"),
      { extraMs: bytes.length / BYTES_PER_MS_MIN },
    );
  }

  #beginUpload(name: string): Promise<Upload> {
    return this.#connection.request(async (s3, options) => {
      const command = new this.#sdk.CreateMultipartUploadCommand(this.#newObject(name));
      const { UploadId } = await s3.send(command, options);
      return { ...this.#address(name), UploadId: required(UploadId, "UploadId") };
    });
  }

  #putPart(upload: Upload, number: number, bytes: Uint8Array): Promise<Part> {
    const input = { ...upload, PartNumber: number, ...contentOf(bytes) };
    return this.#connection.request(
      async (s3, options) => {
        const { ETag } = await s3.send(new this.#sdk.UploadPartCommand(input), options);
        return { PartNumber: number, ETag: required(ETag, "ETag") };
      },
      { extraMs: bytes.length / BYTES_PER_MS_MIN, isPatient: true },
    );
  }

  async #complete(upload: Upload, parts: Part[]): Promise<void> {
    const { CompleteMultipartUploadCommand, HeadObjectCommand } = this.#sdk;
    const input = { ...upload, MultipartUpload: { Parts: parts } };
    await this.#connection.request(
      async (s3, options) => {
        const { ETag } = await s3
          .send(new CompleteMultipartUploadCommand(input), options)
          .catch((error: unknown) => {
            if (statusOf(error) !== 404) throw error;
            // An earlier attempt may have succeeded without its response arriving.
            return s3.send(new HeadObjectCommand(upload), options);
          });
        required(ETag, "ETag");
      },
      { extraMs: COMPLETION_MS, isPatient: true },
    );
  }

  async #abort(upload: Upload): Promise<void> {
    await this.#connection.request((s3, options) =>
      s3.send(new this.#sdk.AbortMultipartUploadCommand(upload), options).catch((error) => {
        if (statusOf(error) !== 404) throw error;
      }),
    );
  }

  /** Downloads by range, so that a failure repeats only one range. */
  async *get(name: string, firstBytes = PART_BYTES): AsyncIterable<Uint8Array> {
    for (let at = 0; ;) {
      const range = await this.#getRange(name, at, at === 0 ? firstBytes : PART_BYTES);
      if (range === undefined) return;
      yield range.bytes;
      at += range.bytes.length;
      if (at >= range.total) return;
    }
  }

  /** @returns undefined if the object ends before the range */
  #getRange(name: string, at: number, length: number): Promise<ByteRange | undefined> {
    const input = { ...this.#address(name), Range: `bytes=${at}-${at + length - 1}` };
    return this.#connection.request(async (s3, options, onProgress) => {
      try {
        const response = await s3.send(new this.#sdk.GetObjectCommand(input), options);
        const chunks: Uint8Array[] = [];
        for await (const chunk of required(
          response.Body,
          "the body",
        ) as AsyncIterable<Uint8Array>) {
          chunks.push(chunk);
          onProgress();
        }
        return validRange(Buffer.concat(chunks), at, response.ContentRange, response.ETag);
      } catch (error) {
        if (statusOf(error) === 416) return undefined;
        throw codeOf(error) === "NoSuchKey" ? missingObject(name) : error;
      }
    });
  }

  async delete(name: string): Promise<void> {
    await this.#connection.request((s3, options) =>
      s3.send(new this.#sdk.DeleteObjectCommand(this.#address(name)), options).catch((error) => {
        if (statusOf(error) !== 404) throw error;
      }),
    );
  }

  /** Aborts one page of old multipart uploads. Not every service or policy allows listing them. */
  async removeIncomplete(beforeMs: number): Promise<void> {
    const input = { Bucket: this.#bucket, Prefix: this.#prefix };
    const page = await this.#connection
      .request((s3, options) => s3.send(new this.#sdk.ListMultipartUploadsCommand(input), options))
      .catch((error: Error) => {
        if (isTransient(error.cause)) throw error;
        return undefined;
      });
    for (const { Key = "", UploadId = "" } of page?.Uploads ?? []) {
      // The name's time is used, because some services do not report when an upload began.
      const own = Key.startsWith(this.#prefix) && parseName(Key.slice(this.#prefix.length));
      if ((own && own.timeMs < beforeMs) || Key === this.#prefix + REHEARSAL_NAME)
        await this.#abort({ Bucket: this.#bucket, Key, UploadId });
    }
  }

  rehearse(): Promise<void> {
    return this.#rehearsal.run();
  }

  credentialsDigest(): string {
    return this.#rehearsal.credentialsDigest();
  }

  close(): void {
    this.#rehearsal.close();
    this.#connection.close();
  }
}

interface ByteRange {
  readonly bytes: Uint8Array;
  /** The size of the object. */
  readonly total: number;
}

function validRange(
  bytes: Uint8Array,
  at: number,
  contentRange: string | undefined,
  etag: string | undefined,
): ByteRange {
  // A service may ignore the range. No backup object begins like an XML or HTML document.
  if (contentRange === undefined && at === 0 && etag && bytes[0] !== "<".charCodeAt(0))
    return { bytes, total: bytes.length };
  const [range, total] = required(contentRange, "Content-Range").split("/");
  if (range === `bytes ${at}-${at + bytes.length - 1}`) return { bytes, total: Number(total) };
  throw new InvalidResponse(`received ${bytes.length} bytes for ${range}`);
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
