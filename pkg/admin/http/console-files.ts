import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { FastifyReply, FastifyRequest } from "fastify";

const MEDIA_TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".woff2": "font/woff2",
};

/** Allows only this node's own files and API: no inline code or style, no framing, no HTML sinks. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "font-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

interface StaticFile {
  readonly type: string;
  readonly etag: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer;
}

/**
 * The static files of the web console. They hold no data and need no credentials. They are read at
 * the first request, so a node that no browser opens never loads them.
 */
export class ConsoleFiles {
  #files: Promise<ReadonlyMap<string, StaticFile>> | undefined;

  /** @returns false, without responding, if there is no such file */
  async send(name: string, request: FastifyRequest, reply: FastifyReply): Promise<boolean> {
    // An application that bundles this package has no such directory, and so no console.
    this.#files ??= readAll().catch(() => {
      this.#files = undefined;
      return new Map();
    });
    const file = (await this.#files).get(name);
    if (file === undefined) return false;
    const { "if-none-match": cached, "accept-encoding": encodings = "" } = request.raw.headers;
    reply.headers({
      "content-type": file.type,
      "content-security-policy": CONTENT_SECURITY_POLICY,
      "x-content-type-options": "nosniff",
      "referrer-policy": "same-origin",
      "cache-control": "no-cache",
      vary: "Accept, Accept-Encoding, Origin, User-Agent",
      etag: file.etag,
    });
    if (cached === file.etag) reply.code(304).send();
    else if (!/\bgzip\b(?!;q=0(\.0*)?(,|$))/.test(String(encodings))) reply.send(file.plain);
    else reply.header("content-encoding", "gzip").send(file.gzipped);
    return true;
  }
}

/** The build puts the files in `console`, beside the bundle that contains this module. */
async function readAll(): Promise<ReadonlyMap<string, StaticFile>> {
  const directory = path.join(path.dirname(fileURLToPath(import.meta.url)), "console");
  const files = new Map<string, StaticFile>();
  for (const name of await readdir(directory)) {
    const type = MEDIA_TYPES[path.extname(name)];
    if (type === undefined) continue;
    const plain = await readFile(path.join(directory, name));
    const etag = `W/"${createHash("sha256").update(plain).digest("base64url").slice(0, 22)}"`;
    files.set(name, { type, etag, plain, gzipped: await promisify(gzip)(plain) });
  }
  return files;
}
