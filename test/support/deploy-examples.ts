/** The settings that the files in examples/deploy give each server. */

import { readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { parse, parseAllDocuments } from "yaml";

export const FILES = path.resolve(
  path.dirname(fileURLToPath(import.meta.url)),
  "../../examples/deploy",
);
export const read = (name: string) => readFileSync(path.join(FILES, name), "utf8");

const SECRETS: Readonly<Record<string, string>> = {
  NORNICDB_AUTH: "ops:0123456789abcdef",
  NORNICDB_TOKEN: "ops:0123456789abcdef",
  NORNICDB_CLUSTER_SECRET: "0123456789abcdef0123456789abcdef",
};
/** The environment that the image sets. */
export const IMAGE = Object.fromEntries(
  [...read("Dockerfile").matchAll(/(NORNICDB_\w+)=(\S+)/g)].map(([, name, value]) => [name, value]),
) as Record<string, string>;

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { readonly fieldRef?: { readonly fieldPath: string } };
}

export function composeNodes(): readonly Record<string, string>[] {
  const { services } = parse(read("compose.yaml"), { merge: true }) as {
    readonly services: Record<string, { readonly environment: Record<string, string> }>;
  };
  return Object.values(services).map(({ environment }) => ({ ...environment, ...SECRETS }));
}

const CONFIG_MAPS: Readonly<Record<string, object>> = {
  "nornicdb-backup": {
    NORNICDB_BACKUP_URL: "s3://backups/nornicdb",
    NORNICDB_BACKUP_S3_ENDPOINT: "http://127.0.0.1:8333",
  },
};
export const NAMESPACE = "databases";
export const STATEFUL_SET = parseAllDocuments(read("kubernetes.yaml"))
  .map((document) => document.toJS())
  .find(({ kind }) => kind === "StatefulSet").spec;
export const CONTAINER = STATEFUL_SET.template.spec.containers[0];

/** As the kubelet does it: `$(NAME)` expands to a variable defined earlier in the list. */
export function kubernetesNodes(container = CONTAINER): readonly Record<string, string>[] {
  return Array.from({ length: STATEFUL_SET.replicas }, (_, at) => {
    const fields: Record<string, string> = {
      "metadata.name": `nornicdb-${at}`,
      "metadata.namespace": NAMESPACE,
    };
    const env: Record<string, string> = { ...CONFIG_MAPS[container.envFrom[0].configMapRef.name] };
    for (const { name, value, valueFrom } of container.env as readonly Variable[]) {
      const expanded = value?.replace(/\$\((\w+)\)/g, (text, other) => env[other] ?? text);
      env[name] = (expanded ??
        SECRETS[name] ??
        fields[valueFrom?.fieldRef?.fieldPath ?? ""]) as string;
    }
    return env;
  });
}

export const TLS_CONTAINER = parseAllDocuments(read("kubernetes.yaml").replaceAll("#tls ", ""))
  .at(-1)!
  .toJS().spec.template.spec.containers[0];
