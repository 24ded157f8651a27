import { expect, it } from "vitest";
import { HOUR_MS, SteadyLoad } from "../simulation/backup/steady-load.ts";

const HOURS = Number(process.env.CHAOS_HOURS ?? 168);
const TERM_HOURS = 4;

it("BK-14 BK-15 a simulated week at 5 writes a second leaves few objects, and restores", async () => {
  const load = new SteadyLoad();
  for (let hour = 0; hour < HOURS; hour += 1) {
    if (hour % TERM_HOURS === 0) load.elect();
    await load.time.advance(HOUR_MS);
  }
  const { objectsMax, lagMsMax, bucket } = load;
  const positions = await load.verify();
  const requestsMax = Math.max(...load.startRequests);
  const figures = { objects: bucket.objects.size, objectsMax, lagMsMax, requestsMax, positions };
  process.stdout.write(`${JSON.stringify(figures)}\n`);
  expect(objectsMax).toBeLessThan(5_000);
  expect(requestsMax).toBeLessThanOrEqual(20);
  expect(lagMsMax).toBeLessThanOrEqual(520);
  expect(positions[0]).toBeLessThanOrEqual(Math.max(0, HOURS - 168) * 3_600 * 5);
}, 7_200_000);
