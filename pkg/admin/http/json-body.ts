import type { IncomingHttpHeaders } from "node:http";
import { promisify } from "node:util";
import { brotliDecompress, gunzip, inflate } from "node:zlib";
import { type Awaitable, andThen, endOfJsonString, findRoundedInteger } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { invalid } from "../invalid-field.ts";
import type { HttpLimits } from "./limits.ts";
import { HttpError } from "./problem.ts";

const QUOTE = 0x22;
const UTF_8 = new TextDecoder("utf-8", { fatal: true });

const DECOMPRESSORS = {
  gzip: promisify(gunzip),
  "x-gzip": promisify(gunzip),
  deflate: promisify(inflate),
  br: promisify(brotliDecompress),
} as const;

type BodyLimits = Pick<HttpLimits, "bodyBytesMax" | "jsonDepthMax">;

/**
 * Decompresses, decodes and parses a JSON request body.
 * @param parse - receives text that is within the depth limit
 * @param admit - receives the decompressed body, which is parsed once the result has resolved
 * @returns undefined for an empty body
 * @throws ReplicationError `INVALID` or `TOO_LARGE`; `field` is `body` or the offending header
 */
export function readJsonBody(
  headers: IncomingHttpHeaders,
  bytes: Buffer,
  limits: BodyLimits,
  parse: (text: string) => unknown = parseDoubles,
  admit: (plain: Buffer) => Awaitable<void> = () => {},
): unknown {
  const coding = headers["content-encoding"]?.trim().toLowerCase() ?? "identity";
  const charset = charsetOf(headers["content-type"]);
  const read = (plain: Buffer): unknown =>
    andThen(admit(plain), () => parseBytes(plain, charset, limits, parse));
  if (coding === "identity" || bytes.length === 0) return read(bytes);
  if (Object.hasOwn(DECOMPRESSORS, coding)) {
    return decompress(bytes, coding as keyof typeof DECOMPRESSORS, limits).then(read);
  }
  throw new HttpError(415, "INVALID", "Content-Encoding: must be one of gzip, deflate and br", {
    field: "content-encoding",
    hint: "send the body uncompressed, or as gzip",
  });
}

async function decompress(
  bytes: Buffer,
  coding: keyof typeof DECOMPRESSORS,
  { bodyBytesMax }: BodyLimits,
): Promise<Buffer> {
  try {
    return await DECOMPRESSORS[coding](bytes, { maxOutputLength: bodyBytesMax });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE") {
      throw new ReplicationError(
        "TOO_LARGE",
        `body: more than ${bodyBytesMax} bytes after decompression`,
      );
    }
    throw new ReplicationError(
      "INVALID",
      `body: not valid ${coding} data, although Content-Encoding says so`,
      {
        field: "content-encoding",
      },
    );
  }
}

function parseBytes(
  bytes: Buffer,
  charset: string,
  limits: BodyLimits,
  parse: (text: string) => unknown,
): unknown {
  const text = decode(bytes, charset);
  if (deeperThan(text, limits.jsonDepthMax))
    throw invalid("body", `nested deeper than ${limits.jsonDepthMax} levels`);
  return text === "" ? undefined : parse(text);
}

function decode(bytes: Buffer, charset: string): string {
  try {
    if (charset === "utf-8") return UTF_8.decode(bytes);
    return new TextDecoder(charset, { fatal: true }).decode(bytes);
  } catch {
    const hint = "send UTF-8, or name the encoding in Content-Type, as in charset=windows-1252";
    throw invalid("body", `cannot be decoded as ${charset.slice(0, 32).toUpperCase()}`, hint);
  }
}

function charsetOf(type: string | undefined): string {
  const match = /;\s*charset\s*=\s*"?([^";\s]+)/i.exec(type ?? "");
  return match?.[1]?.toLowerCase() ?? "utf-8";
}

/** Parses JSON whose numbers become doubles. Rejects an integer that would be rounded. */
function parseDoubles(text: string): unknown {
  const rounded = findRoundedInteger(text)?.slice(0, 64);
  if (rounded !== undefined) {
    throw invalid(
      "body",
      `the number ${rounded} would be rounded`,
      'send it as a string, as {"$int": "DIGITS"} with ?types=exact, or with ".0" appended if it is a float',
    );
  }
  return parseJson(text);
}

/** Keys such as `__proto__` become ordinary own properties. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const { message } = error as Error;
    // V8 quotes the input around the error.
    const isSecret = message.includes('"') && /password/i.test(text);
    throw invalid("body", isSecret ? "not JSON" : `not JSON: ${message.slice(0, 120)}`);
  }
}

function deeperThan(text: string, depthMax: number): boolean {
  if (text.length <= depthMax * 2) return false;
  let depth = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = endOfJsonString(text, at);
    } else if (code === 0x7b || code === 0x5b) {
      depth += 1;
      if (depth > depthMax) return true;
    } else if (code === 0x7d || code === 0x5d) {
      depth -= 1;
    }
  }
  return false;
}
