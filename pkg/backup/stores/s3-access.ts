export interface S3Access {
  readonly endpoint: string;
  readonly region: string;
  /** Without the two keys, the AWS credential chain is used. */
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
  /** Both files are read again for each request. */
  readonly accessKeyIdFile?: string | null | undefined;
  readonly secretAccessKeyFile?: string | null | undefined;
  /** PEM certificates that are trusted besides those built into Node.js. */
  readonly ca?: string | undefined;
  /** The file from which the start has read a part of `ca`. */
  readonly caFile?: string | null | undefined;
  readonly proxy?: string | undefined;
  readonly addressing?: "path" | "virtual" | undefined;
  readonly serverSideEncryption?: "AES256" | "aws:kms" | "aws:kms:dsse" | null | undefined;
  readonly kmsKeyId?: string | null | undefined;
  /** How long a request is retried after transient failures. */
  readonly retryTimeoutMs?: number | undefined;
  /** Set for the archiver, which reports a failure early and repeats the round itself. */
  readonly failsFast?: boolean | undefined;
}
