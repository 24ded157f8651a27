import { readFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { codeBlocks } from "../../harness/runbooks/markdown.ts";
import { SystemdMachine } from "../../harness/runbooks/systemd-machine.ts";
import { untilSucceeds } from "../../harness/until.ts";

const PAGE = "docs/database/operations.md";
const OPTIONS = requires("namespaces", "cgroup2", "systemd", "ip", "curl", "openssl");
const NODE = "https://127.0.0.1:7474";
/**
 * The exposure score of `systemd-analyze security`, times ten: 0 is fully sandboxed, 100
 * unrestricted.
 */
const EXPOSURE_MAX = 15;

describe(`${PAGE}: the unit under systemd`, OPTIONS, () => {
  let machine: SystemdMachine;
  const run = (commands: string) => machine.run(commands);
  const call = (route: string, body?: object) => {
    const sent = "-H 'content-type: application/json' --data-binary";
    const data = body === undefined ? "" : `${sent} '${JSON.stringify(body)}'`;
    return run(`curl --silent --show-error --fail --insecure ${data} ${NODE}${route}`);
  };
  const create = (id: string) => call("/commands", { commands: [{ op: "put_node", id }] });
  const certify = (name: string) =>
    run(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} \\
      -keyout /etc/nornic/node.key -out /etc/nornic/node.pem 2> /dev/null
      chmod 644 /etc/nornic/node.key`);
  const shown = () =>
    run(
      `openssl s_client -connect 127.0.0.1:7474 < /dev/null 2> /dev/null | openssl x509 -noout -subject`,
    );

  beforeAll(async () => {
    machine = await SystemdMachine.boot();
  });
  afterAll(() => machine?.[Symbol.asyncDispose]());

  it("starts a node with the page's commands, as a dedicated user, without errors", async () => {
    const page = readFileSync(path.join(ROOT, PAGE), "utf8");
    const install = codeBlocks(page).find(({ text }) => text.includes("systemctl enable"));
    const [program, ...commands] = install?.text.split("\n") ?? [];
    expect(program).toContain("--prefix /opt/nornicdb");
    await run("install -d /etc/nornic");
    await certify("first");
    const tls = "{enabled: true, cert_file: /etc/nornic/node.pem, key_file: /etc/nornic/node.key}";
    await run(`
      cp -r /opt/checkout/examples/deploy /root/deploy
      cd /root/deploy
      openssl rand -hex 32 > secret
      sed -i '/- n[23]:/d' nornicd.yaml
      echo 'tls: ${tls}' >> nornicd.yaml
      echo '127.0.0.1 n1.db.example' >> /etc/hosts
      ${commands.join("\n")}`);
    await untilSucceeds("it leads", () => call("/leader"));
    await create("kept");
    expect(await call("/query", { statement: "MATCH (n) RETURN count(n) AS n" })).toContain(
      "[[1]]",
    );
    expect(await run("stat --format %U /var/lib/nornic/graph.db")).toBe("nornic\n");
    expect(await run("journalctl -u nornicd -o cat")).not.toContain('"level":"error"');
  });

  it("passes verification and has a low exposure score", async () => {
    const unit = "/etc/systemd/system/nornicd.service";
    expect(await run(`systemd-analyze verify ${unit} 2>&1`)).toBe("");
    await run(`systemd-analyze security --offline=true --threshold=${EXPOSURE_MAX} ${unit}`);
  });

  it("reloads certificates", async () => {
    expect(await shown()).toContain("first");
    await certify("second");
    await run("systemctl reload nornicd");
    await untilSucceeds("the new one is shown", async () => (await shown()).includes("second"));
  });

  it("restarts a killed node with its data", async () => {
    await run("systemctl kill --signal=SIGKILL --kill-whom=main nornicd");
    await untilSucceeds("it was started again", async () =>
      (await run("systemctl show --property NRestarts nornicd")).includes("=1"),
    );
    await untilSucceeds("it has the data", () => call("/nodes/kept"));
  });

  it("stops the node gracefully", async () => {
    await run("systemctl stop nornicd");
    const ended = await run("systemctl show --property Result,ExecMainStatus nornicd");
    expect(ended.trim().split("\n").sort()).toEqual(["ExecMainStatus=0", "Result=success"]);
  });
});
