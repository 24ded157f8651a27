/** The short case of test/chaos/responses.test.ts, which needs no namespace. */

import { it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RECORDS, RecordClients } from "../../harness/record-clients.ts";
import { Server } from "../../harness/served.ts";

it(
  "no record that a response has acknowledged or shown is lost in a suspension or a kill",
  requires("linux"),
  async () => {
    const servers: Server[] = [];
    for (const env of await clusterEnvironments("raft", RECORDS.settings))
      servers.push(await Server.create(env, RECORDS.files));
    for (const server of servers) server.run(RECORDS.command);
    const clients = new RecordClients(servers.map(({ settings }) => Number(settings.PORT)));

    // The application keeps running, and still gets requests.
    const suspended = await clients.serving();
    servers[suspended].current.child.kill("SIGSTOP");
    const killed = await clients.serving(suspended);
    servers[suspended].current.child.kill("SIGCONT");
    await servers[killed].current.signal("SIGKILL");
    await clients.check();
  },
);
