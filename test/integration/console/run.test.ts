import { expect, it, onTestFinished } from "vitest";
import { ConsoleBrowser, region, sees } from "../../harness/browser.js";
import { clusterEnvironments } from "../../harness/embedded-cluster.js";
import { requires } from "../../harness/prerequisites.js";
import { SERVER, Server, servingFirst } from "../../harness/served.js";

it(
  "shows where the application of `run` serves, and why it fails",
  requires("chromium"),
  async () => {
    const browser = await ConsoleBrowser.launch();
    onTestFinished(() => browser.close());
    const environments = await clusterEnvironments("raft");
    const servers = await Promise.all(environments.map((env) => Server.create(env)));
    for (const server of servers) server.run(SERVER);
    const [, follower] = await servingFirst(servers);
    const page = await browser.open(`http://${follower.settings.NORNICDB_ADMIN_ADDR}`);
    const cards = page.getByRole("article");
    const badges = () => cards.locator(".facts .badge").allTextContents();
    await expect.poll(badges, { timeout: 60_000 }).toEqual(["serving", "standby", "standby"]);
    await sees(page, /the application serves on [abc]/);

    for (const server of servers) server.write("release", "throws");
    const [active] = await servingFirst(servers);
    process.kill(Number(active.current.printed("started").at(-1)), "SIGKILL");
    await sees(
      region(page, "Members"),
      /the application does not serve on [abc]: .*exited with code 1/,
    );
    await sees(cards, /exited with code 1/);
    await sees(cards, /^failing$/);
    expect(browser.incidents).toEqual([]);
  },
);
