import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:tls";
import { expect } from "vitest";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { type Guarantee, SINGLE_THREAD } from "../harness/guarantee.ts";
import { raftSettings } from "../harness/steps.ts";

function presentedName(url: string, options: object): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const socket = connect(
      { host: "127.0.0.1", port: Number(new URL(url).port), ...options },
      () => {
        resolve(socket.getPeerCertificate().subject.CN);
        socket.destroy();
      },
    ).on("error", reject);
  });
}

export const secrets: readonly Guarantee[] = [
  {
    title: "certificates and tokens apply without a signal, and no invalid file keeps a token",
    setup: SINGLE_THREAD,
    modes: ["standalone"],
    async run(cluster) {
      const authority = await makeAuthority("authority");
      const first = await issueCertificate(authority, "first");
      const second = await issueCertificate(authority, "second");
      const fileOf = (content: string): string => {
        const file = cluster.newPath();
        writeFileSync(file, content);
        return file;
      };
      const cert = fileOf(first.certificate);
      const key = fileOf(first.key);
      const ca = fileOf(authority.cert);
      const tokens = fileOf("admin ann first-token-of-ann");
      const node = cluster.newNode({
        ...(await raftSettings({ mode: "raft" })),
        NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
        NORNICDB_CLUSTER_TLS_ENABLED: "true",
        NORNICDB_CLUSTER_TLS_CERT_FILE: cert,
        NORNICDB_CLUSTER_TLS_KEY_FILE: key,
        NORNICDB_CLUSTER_TLS_CA_FILE: ca,
        NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
        NORNICDB_TLS_ENABLED: "true",
        NORNICDB_TLS_CERT_FILE: cert,
        NORNICDB_TLS_KEY_FILE: key,
        NORNICDB_AUTH_TOKENS_FILE: tokens,
      });
      await node.start();
      await node.handle.ready();
      const urls = [node.replicator.adminUrl()!, `tls://${node.env.NORNICDB_CLUSTER_BIND_ADDR}`];
      const client = { ca: authority.cert, cert: first.certificate, key: first.key };
      const names = () => Promise.all(urls.map((url) => presentedName(url, client)));
      const signIn = (token: string) =>
        node.admin("member", "list", "--ca-file", ca, "--token", token);

      const notLoaded = async () =>
        (await node.replicator.health()).problems
          ?.filter(({ code }) => code === "secret_not_loaded")
          .map(({ severity, cause }) => `${severity}: ${cause}`);

      writeFileSync(cert, second.certificate);
      writeFileSync(tokens, "admin ann second-token-of-ann");
      await expect.poll(() => node.logged("reload_failed")).toHaveLength(1);
      expect(await names()).toEqual(["first", "first"]);
      await expect(signIn("first-token-of-ann")).rejects.toThrow("UNAUTHENTICATED");
      await signIn("second-token-of-ann");
      expect(await notLoaded()).toContainEqual(
        expect.stringMatching(/^error: .* tls.cert_file has changed/),
      );

      writeFileSync(key, second.key);
      await expect.poll(() => node.logged("reloaded")).toHaveLength(1);
      expect(await names()).toEqual(["second", "second"]);
      await signIn("second-token-of-ann");
      await expect(signIn("first-token-of-ann")).rejects.toThrow("UNAUTHENTICATED");
      expect(await notLoaded()).toEqual([]);

      // Unlike a file's mode, a loop of links also stops root.
      rmSync(tokens);
      symlinkSync(tokens, tokens);
      await expect.poll(notLoaded).toEqual([expect.stringMatching(/^error: .* is unreadable/)]);
      await expect(signIn("second-token-of-ann")).rejects.toThrow("UNAUTHENTICATED");
    },
  },
];
