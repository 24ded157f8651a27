import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { expect, it, onTestFinished, vi } from "vitest";
import { seededRandom, VirtualTime } from "../../../test/support/index.ts";
import { openStore } from "./open-store.ts";
import type { S3Access } from "./s3-access.ts";

type Handler = (request: IncomingMessage, reply: ServerResponse, time: VirtualTime) => unknown;

const page = (content: string) => `<ListBucketResult>${content}</ListBucketResult>`;
const object = (key: string) => `<Contents><Key>p/${key}</Key><Size>1</Size></Contents>`;
const errorOf = (code: string, more = "") =>
  `<?xml version="1.0"?>\n<Error><Code>${code}</Code><Message>the server's text</Message>${more}</Error>`;
const LAST = "<IsTruncated>false</IsTruncated>";
const MORE = "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>";
const bodyOf = (bytes: number) => Readable.from([Buffer.alloc(bytes)]);

/** A store on a scripted server. Each delay before a retry passes at once. */
async function open(handle: Handler, access: Partial<S3Access> = {}) {
  const time = new VirtualTime();
  const server = createServer((request, reply) =>
    request.resume().on("end", () => handle(request, reply, time)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const s3 = { endpoint, region: "us-east-1", accessKeyId: "a", secretAccessKey: "s", ...access };
  const skipDelay = () =>
    queueMicrotask(() => {
      time.step();
      // That timer was the end of the retries.
      if (time.monotonicMs() === 300_000) time.step();
    });
  const store = await openStore(
    { url: "s3://bucket/p", s3, freeBytesMin: 0 },
    time,
    seededRandom("s3"),
    skipDelay,
  );
  onTestFinished(() => {
    store.close();
    server.close();
  });
  return { store, time };
}

it.each([
  ["an error", errorOf("InternalError")],
  ["an error and a line break", `${errorOf("InternalError")}\n`],
  ["truncated XML", page(LAST + object("x")).slice(0, -19)],
  ["nothing", ""],
  ["HTML", "<html><body>Sign in</body></html>"],
  ["no token", page("<IsTruncated>true</IsTruncated>")],
  ["its own token", page(MORE)],
  ["too few objects", page(`${LAST}<KeyCount>1</KeyCount>`)],
])(
  "BK-13 a second page with status 200 and %s is retried, or fails the listing",
  async (_, bad) => {
    let failures = 5;
    const { store } = await open(
      ({ url }, reply) => {
        if (!url?.includes("continuation-token")) return reply.end(page(MORE + object("a")));
        return reply.end(failures-- > 0 ? bad : page(LAST + object("b")));
      },
      { failsFast: true },
    );
    await expect(store.list()).rejects.toMatchObject({ code: "BACKUP_UNAVAILABLE" });
    expect((await store.list()).map(({ name }) => name)).toEqual(["a", "b"]);
  },
);

it("BK-13 an error with status 200 is neither an upload nor an object", async () => {
  const { store } = await open((_, reply) => reply.end(`${errorOf("InternalError")}\n`), {
    failsFast: true,
  });
  await expect(store.put("a", bodyOf(1))).rejects.toThrow("invalid response");
  await expect(buffer(store.get("a"))).rejects.toThrow("invalid response");
});

it("retries throttled requests for five minutes", async () => {
  const { store, time } = await open((_, reply) => reply.writeHead(503).end(errorOf("SlowDown")));
  await expect(store.list()).rejects.toThrow("status 503, SlowDown: the server's text");
  expect(Math.floor(time.monotonicMs() / 60_000)).toBe(5);
});

it.each([
  [403, "AccessDenied", "", {}, "the bucket's policy"],
  [403, "RequestTimeTooSkewed", "", {}, "synchronize"],
  [404, "NoSuchBucket", "", {}, "create the bucket"],
  [301, "PermanentRedirect", "", { "x-amz-bucket-region": "eu-1" }, "S3_REGION=eu-1"],
  [400, "AuthorizationHeaderMalformed", "<Region>eu-2</Region>", {}, "S3_REGION=eu-2"],
])("explains %i %s", async (status, code, more, headers, hint) => {
  const type = { "content-type": "application/xml; charset=UTF-8" };
  const { store } = await open((_, reply) =>
    reply.writeHead(status, { ...type, ...headers }).end(errorOf(code, more)),
  );
  await expect(buffer(store.get("a"))).rejects.toMatchObject({
    message: expect.stringContaining(`status ${status}, ${code}: the server's text`),
    hint: expect.stringContaining(hint),
  });
});

const asProfile = (token: string) =>
  `[default]\naws_access_key_id=a\naws_secret_access_key=s\naws_session_token=${token}\n`;
const asProcess = (token: string) =>
  `[default]\ncredential_process=echo '${JSON.stringify({ Version: 1, AccessKeyId: "a", SecretAccessKey: "s", SessionToken: token })}'\n`;

it.each([
  [400, "ExpiredToken", "credentials", asProfile],
  [403, "InvalidAccessKeyId", "credentials", asProfile],
  [400, "InvalidToken", "config", asProfile],
  [400, "ExpiredToken", "config", asProcess],
])("after %i %s, reads the AWS %s file again", async (status, code, file, contentOf) => {
  const folder = mkdtempSync(`${tmpdir()}/aws-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of Object.keys(process.env))
    if (name.startsWith("AWS_")) vi.stubEnv(name, undefined);
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", `${folder}/credentials`);
  vi.stubEnv("AWS_CONFIG_FILE", `${folder}/config`);
  let valid = "first";
  const renew = () => writeFileSync(`${folder}/${file}`, contentOf(valid));
  renew();
  const { store } = await open(
    ({ headers }, reply) =>
      headers["x-amz-security-token"] === valid
        ? reply.writeHead(200, { etag: "e" }).end()
        : reply.writeHead(status).end(errorOf(code)),
    { accessKeyId: null, secretAccessKey: null },
  );
  const upload = () => store.put("a", bodyOf(1));
  await upload();
  valid = "renewed in time";
  renew();
  await Promise.all([upload(), upload()]);
  valid = "renewed late";
  await expect(upload()).rejects.toThrow(code);
  renew();
  await upload();
});

it("requests server-side encryption, and waits minutes for an upload to complete", async () => {
  const requests: string[] = [];
  const header = "x-amz-server-side-encryption";
  const { store } = await open(
    async ({ method, url, headers }, reply, time) => {
      requests.push(
        [method, headers[header], headers[`${header}-aws-kms-key-id`]].join(" ").trim(),
      );
      if (method === "PUT") return reply.writeHead(200, { etag: '"e"' }).end();
      if (url?.includes("uploadId")) await time.advance(600_000);
      return reply.end("<Result><UploadId>u</UploadId><ETag>e</ETag></Result>");
    },
    { serverSideEncryption: "aws:kms", kmsKeyId: "key" },
  );
  await store.put("small", bodyOf(1));
  await store.put("large", bodyOf(8 * 1024 * 1024));
  expect(requests).toEqual(["PUT aws:kms key", "POST aws:kms key", "PUT", "POST"]);
});

it("repeats an unanswered download within a stop's time", async () => {
  let requests = 0;
  const { store, time } = await open(
    async (_, reply, clock) => {
      requests += 1;
      if (requests === 2) return clock.advance(3_000);
      return reply.writeHead(200, { etag: '"e"' }).end("x");
    },
    { failsFast: true },
  );
  await buffer(store.get("writer"));
  expect(String(await buffer(store.get("writer")))).toBe("x");
  expect([requests, time.monotonicMs() < 4_000]).toEqual([3, true]);
});

function keyFile() {
  const folder = mkdtempSync(`${tmpdir()}/s3-key-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return `${folder}/id`;
}

it.each([
  ["allows", 200],
  ["forbids", 403],
  ["does not implement", 501],
])(
  "BK-26 a cleanup keeps the accepted key if the service %s listing uploads",
  async (_, status) => {
    const accessKeyIdFile = keyFile();
    const { store } = await open(
      ({ headers, url }, reply) => {
        const isCleanup = url?.includes("uploads");
        if (isCleanup && status !== 200) return reply.writeHead(status).end(errorOf("Refused"));
        if (!headers.authorization?.includes("Credential=a/"))
          return reply.writeHead(403).end(errorOf("InvalidAccessKeyId"));
        return reply.end(isCleanup ? "<ListMultipartUploadsResult/>" : page(LAST));
      },
      { accessKeyIdFile },
    );
    writeFileSync(accessKeyIdFile, "mistyped");
    await store.removeIncomplete(0);
    expect(await store.list()).toEqual([]);
  },
);

it("a cleanup fails while the service is unavailable", async () => {
  const { store } = await open((_, reply) => reply.writeHead(503).end(errorOf("SlowDown")), {
    failsFast: true,
  });
  await expect(store.removeIncomplete(0)).rejects.toMatchObject({ code: "BACKUP_UNAVAILABLE" });
});

it("BK-26 overlapping requests keep the accepted key while the files hold a wrong one", async () => {
  const accessKeyIdFile = keyFile();
  let onRequest = () => {};
  const { store } = await open(
    ({ headers }, reply) => {
      onRequest();
      if (headers.authorization?.includes("Credential=a/")) return reply.end(page(LAST));
      return reply.writeHead(403).end(errorOf("InvalidAccessKeyId"));
    },
    { accessKeyIdFile },
  );
  // The file changes after a request has chosen its key, and before the SDK signs the request.
  for (let round = 0; round < 5; round += 1) {
    const lists = [store.list()];
    writeFileSync(accessKeyIdFile, `mistyped-${round}`);
    onRequest = () => lists.length < 6 && lists.push(store.list());
    lists.push(store.list());
    await Promise.allSettled(lists);
    onRequest = () => {};
    expect((await Promise.all(lists)).flat()).toEqual([]);
  }
});
