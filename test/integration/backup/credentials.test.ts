import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";

const MOCK = "http://127.0.0.1:PORT";
const ROLE = "arn:aws:iam::000000000000:role/assumed";
const FILES = {
  hosts: "127.0.0.1 localhost backups.localhost\n",
  token: "web",
  config: `[profile base]\naws_access_key_id=base\naws_secret_access_key=secret\n[profile role]\nrole_arn=${ROLE}\nsource_profile=base\n`,
};
const IN_ENVIRONMENT = {
  AWS_ACCESS_KEY_ID: "environment",
  AWS_SECRET_ACCESS_KEY: "secret",
  AWS_SESSION_TOKEN: "environment-token",
};

/** The programs inherit no variables, and can reach nothing but the mocks. */
it(
  "signs with each source of credentials, also for a virtual-hosted bucket",
  requires("namespaces", "ip"),
  async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "backup-credentials-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(folder, name), text);
    const common = {
      HOME: folder,
      NORNICDB_BACKUP_URL: "s3://backups/main",
      NORNICDB_BACKUP_S3_ENDPOINT: MOCK,
      AWS_ENDPOINT_URL: MOCK,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: MOCK,
      AWS_EC2_METADATA_DISABLED: "true",
    };
    const temporary = {
      environment: IN_ENVIRONMENT,
      assumed: { AWS_CONFIG_FILE: `${folder}/config`, AWS_PROFILE: "role" },
      web: { AWS_WEB_IDENTITY_TOKEN_FILE: `${folder}/token`, AWS_ROLE_ARN: ROLE },
      container: { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${MOCK}/container` },
      instance: { AWS_EC2_METADATA_DISABLED: "false" },
    };
    const settings = {
      ...IN_ENVIRONMENT,
      NORNICDB_BACKUP_S3_ACCESS_KEY_ID: "setting",
      NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY: "secret",
      NORNICDB_BACKUP_S3_ENDPOINT: "http://localhost:PORT",
      NORNICDB_BACKUP_S3_ADDRESSING: "virtual",
    };
    const cases = Object.entries({ ...temporary, settings, none: {} }).map(([name, env]) => [
      name,
      { ...common, ...env },
    ]);
    const isolated = 'ip link set lo up && mount --bind "$0" /etc/hosts && exec "$@"';
    const mock = [process.execPath, path.join(ROOT, "test/harness/peers/aws-mock.mjs")];
    const { stdout } = await promisify(execFile)("unshare", [
      ...["--net", "--mount", "sh", "-c", isolated, `${folder}/hosts`],
      ...[...mock, JSON.stringify(cases), NORNICCTL, "backup", "list"],
    ]);
    const results = JSON.parse(stdout);
    const error = expect.stringMatching(/^[^\n]*there is no backup/);
    for (const key of Object.keys(temporary))
      expect(results[key]).toEqual({
        key,
        token: `${key}-token`,
        address: "127.0.0.1/backups/",
        error,
      });
    expect(results.settings).toEqual({ key: "setting", address: "backups.localhost/", error });
    expect(results.none).toEqual({ error: expect.stringContaining("provide AWS credentials") });
  },
);
