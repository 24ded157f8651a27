import { renameSync, truncateSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { button, ConsoleBrowser, region, sees } from "../../harness/browser.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { requires } from "../../harness/prerequisites.ts";
import { SERVER, Server, servingFirst } from "../../harness/served.ts";

it(
  "shows where the application of `run` serves, why it fails, and every member's files",
  requires("chromium"),
  async () => {
    const browser = await ConsoleBrowser.launch();
    onTestFinished(() => browser.close());
    const environments = await clusterEnvironments("raft", { NORNICDB_FILES: "data" });
    const servers = await Promise.all(environments.map((env) => Server.create(env)));
    for (const server of servers) server.run(SERVER);
    const [leader, follower, other] = await servingFirst(servers);
    const page = await browser.open(`http://${follower.settings.NORNICDB_ADMIN_ADDR}`);
    const cards = page.getByRole("article");
    const badges = () => cards.locator(".facts .badge").allTextContents();
    await expect.poll(badges, { timeout: 60_000 }).toEqual(["serving", "standby", "standby"]);
    await sees(page, /the application serves on [abc]/);

    const card = ({ id }: Server) => page.getByLabel(`Member ${id}`);
    leader.write("data/a", "12345");
    for (const server of servers) await sees(card(server), "1, 5 bytes");
    await sees(card(leader), "File lag");
    leader.write("sparse", "");
    truncateSync(leader.at("sparse"), 5 * 2 ** 30);
    renameSync(leader.at("sparse"), leader.at("data/huge"));
    other.write("data/a", "edited");
    await other.ctl("doctor");
    await sees(page, /data.huge/);
    await sees(page, `Reported by ${leader.id}.`);
    await sees(card(other), "1 set");
    await sees(card(leader), "1 set");
    const status = await follower.ctl("status");
    expect(status).toMatch(new RegExp(`data.huge.*\\(reported by ${leader.id}\\)`));
    expect(status).toMatch(/set aside, .*\(reported by [abc]/);
    expect(status).toMatch(new RegExp(`^${other.id} .* 1, 5 bytes; lag .*; set aside: 1$`, "m"));

    const transfer = () => button(page.getByRole("dialog"), "Transfer leadership").click();
    other.write("release", "throws");
    await button(card(other), "Make leader").click();
    await transfer();
    const members = region(page, "Members");
    await sees(
      members,
      new RegExp(`${other.id} is leader. The application does not serve on ${other.id}: .*code 1`),
    );
    await sees(card(other), /exited with code 1/);
    await sees(card(other), /^failing$/);
    await sees(
      members,
      new RegExp(`${other.id} did not keep the leadership.*The application serves`),
    );
    await sees(
      region(page, "Timeline"),
      new RegExp(`moved the leadership: the application does not serve on ${other.id}: .*code 1`),
    );
    await sees(card(other), /^not ready$/);
    await button(card(other), "Make leader").click();
    await sees(page.getByRole("dialog"), `The application is not ready on ${other.id}`);
    expect(await follower.ctl("transfer-leader", other.id)).toContain(
      "is leader now, but the application is not ready there",
    );

    // From here, this is the same as being cut off.
    await button(page.getByRole("dialog"), "Cancel").click();
    await Promise.all([leader, other].map((server) => server.current.signal("SIGKILL")));
    await sees(members, "the application may serve elsewhere; that is unknown here");
    await sees(card(follower).locator(".facts div", { hasText: "File lag" }), "unknown");
    expect(await members.getByRole("link", { name: "Open console" }).count()).toBe(2);
    const { application } = await (await follower.admin("/cluster/status")).json();
    expect(application.serving).toBeNull();
    const alone = await follower.ctl("status");
    expect(alone).toMatch(/^application +may serve elsewhere/m);
    expect(alone).toMatch(/^files +1, 5 bytes; lag unknown/m);
    expect(alone).toMatch(/^lag +unknown/m);
    expect(alone).toMatch(new RegExp(`^${other.id} +\\S+ +\\w+ +unknown `, "m"));
    expect(alone).toContain(`${other.id} is out of this node's reach`);
    expect(alone).toMatch(
      new RegExp(`^others +unknown .*${other.settings.NORNICDB_ADMIN_ADDR}`, "m"),
    );
    expect(browser.incidents).toEqual([]);
  },
);

it(
  "shows the files of a node without a named database, and verifies it",
  requires("chromium"),
  async () => {
    const browser = await ConsoleBrowser.launch();
    onTestFinished(() => browser.close());
    const settings = { NORNICDB_SQLITE_FILE: undefined, NORNICDB_FILES: "data" };
    const server = await Server.create(settings, { "data/a": "12345" });
    server.run([
      "node",
      "-e",
      `require("http").createServer().listen(process.env.PORT, "127.0.0.1")`,
    ]);
    await server.serves();
    const page = await browser.open(`http://${server.settings.NORNICDB_ADMIN_ADDR}`);
    await sees(page.getByRole("article"), "1, 5 bytes");
    await button(page, "Verify now").click();
    await button(page.getByRole("dialog"), "Verify").click();
    await sees(region(page, "Verification"), /^equal$/);
    expect(await page.getByRole("alert").count()).toBe(0);
    expect(browser.incidents).toEqual([]);
  },
);
