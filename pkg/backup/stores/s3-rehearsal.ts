import { createHash } from "node:crypto";
import { rereadSecret } from "./reread-secret.ts";
import type { S3Access } from "./s3-access.ts";
import { S3Connection, type S3Deps } from "./s3-connection.ts";
import { isTransient, statusOf } from "./s3-errors.ts";

/** The name of the upload that a rehearsal begins. */
export const REHEARSAL_NAME = "rehearsal";

type Target = ConstructorParameters<S3Deps["sdk"]["CreateMultipartUploadCommand"]>[0];

/**
 * Begins and aborts a multipart upload, which needs the right to write but creates no object. It
 * connects as a new process would: with the files' current contents, and without the previous key.
 */
export class S3Rehearsal {
  readonly #url: string;
  readonly #access: S3Access;
  readonly #deps: S3Deps;
  readonly #target: Target;
  readonly #caAtStart: string | undefined;
  #connection: S3Connection | undefined;
  /** An upload that has not been aborted. There is at most one, also if the policy forbids aborts. */
  #uploadId: string | undefined;

  constructor(url: string, access: S3Access, deps: S3Deps, target: Target) {
    this.#url = url;
    this.#access = access;
    this.#deps = deps;
    this.#target = target;
    this.#caAtStart = rereadSecret(access.caFile);
  }

  credentialsDigest(): string {
    return createHash("sha256").update(JSON.stringify(this.#readFiles())).digest("hex");
  }

  /** Calls must not overlap. */
  async run(): Promise<void> {
    const { sdk } = this.#deps;
    const { Bucket, Key } = this.#target;
    const connection = new S3Connection(this.#url, this.#accessAfterRestart(), this.#deps);
    this.#connection = connection;
    try {
      await connection.request((s3, options) =>
        s3.send(new sdk.ListObjectsV2Command({ Bucket, Prefix: Key, MaxKeys: 1 }), options),
      );
      await this.#abort(connection);
      if (this.#uploadId !== undefined) return;
      const { UploadId } = await connection.request((s3, options) =>
        s3.send(new sdk.CreateMultipartUploadCommand(this.#target), options),
      );
      this.#uploadId = UploadId;
      await this.#abort(connection);
    } finally {
      this.close();
    }
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  /** A refusal is no failure, because uploads work without the right to abort them. */
  async #abort(connection: S3Connection): Promise<void> {
    if (this.#uploadId === undefined) return;
    const input = { Bucket: this.#target.Bucket, Key: this.#target.Key, UploadId: this.#uploadId };
    await connection.request(async (s3, options) => {
      try {
        await s3.send(new this.#deps.sdk.AbortMultipartUploadCommand(input), options);
      } catch (error) {
        if (isTransient(error)) throw error;
        if (statusOf(error) !== 404) return;
      }
      this.#uploadId = undefined;
    });
  }

  #readFiles(): readonly (string | undefined)[] {
    const { accessKeyIdFile, secretAccessKeyFile, caFile } = this.#access;
    return [accessKeyIdFile, secretAccessKeyFile, caFile].map(rereadSecret);
  }

  /** An unreadable key file keeps its value, because `secret_not_loaded` reports it. */
  #accessAfterRestart(): S3Access {
    const access = this.#access;
    const [accessKeyId = access.accessKeyId, secretAccessKey = access.secretAccessKey, ca] =
      this.#readFiles();
    if (accessKeyId === "" || secretAccessKey === "")
      throw new Error("a file of the S3 access key is empty");
    const keys = { accessKeyId, secretAccessKey, accessKeyIdFile: null, secretAccessKeyFile: null };
    if (this.#caAtStart === undefined) return { ...access, ...keys };
    if (ca === undefined) throw new Error("the file of backup.s3.ca_file cannot be read");
    return { ...access, ...keys, ca: access.ca?.replace(this.#caAtStart, () => ca) };
  }
}
