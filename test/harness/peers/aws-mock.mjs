// Runs a program against mocks of S3, STS, container credentials and instance metadata, once for
// each case, and prints the requests that S3 received. Usage: aws-mock.mjs CASES_JSON PROGRAM…
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { networkInterfaces } from "node:os";
import { text } from "node:stream/consumers";

if (Object.keys(networkInterfaces()).join() !== "lo")
  throw new Error("run this in a network namespace that has only the loopback interface");

const Expiration = new Date(Date.now() + 3_600_000).toISOString();
const asJson = (id) =>
  JSON.stringify({ AccessKeyId: id, SecretAccessKey: "secret", Token: `${id}-token`, Expiration });

function assumeRole(form) {
  const action = form.get("Action");
  const id = form.get("WebIdentityToken") ?? form.get("RoleArn").split("/")[1];
  const fields = `<AccessKeyId>${id}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>${id}-token</SessionToken><Expiration>${Expiration}</Expiration>`;
  return `<${action}Response><${action}Result><Credentials>${fields}</Credentials></${action}Result></${action}Response>`;
}

const ROUTES = {
  "/container": asJson("container"),
  "/latest/api/token": "session",
  "/latest/meta-data/iam/security-credentials/": "role",
  "/latest/meta-data/iam/security-credentials/role": asJson("instance"),
};

let received;
const server = createServer(async (request, reply) => {
  const { method, url, headers } = request;
  const body = await text(request);
  if (method === "POST") return reply.end(assumeRole(new URLSearchParams(body)));
  if (!url.includes("list-type"))
    return reply.writeHead(url in ROUTES ? 200 : 404).end(ROUTES[url]);
  received = {
    key: /Credential=([^/]*)/.exec(headers.authorization)?.[1],
    token: headers["x-amz-security-token"],
    address: headers.host.split(":")[0] + url.split("?")[0],
  };
  reply.end("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
});
await once(server.listen(0, "127.0.0.1"), "listening");

const [cases, ...program] = process.argv.slice(2);
const results = {};
for (const [name, env] of JSON.parse(cases.replaceAll("PORT", server.address().port))) {
  received = undefined;
  const error = await new Promise((resolve) =>
    execFile(process.execPath, program, { env }, (_error, _out, err) => resolve(err)),
  );
  results[name] = { ...received, error };
}
process.stdout.write(JSON.stringify(results));
server.close();
